#!/bin/sh
# Kills the primary of the example group (deploy/examples/small.yaml) while a client writes. Fails unless another replica
# takes over, every acknowledged row is there, and the old primary is back in the group at the end.
#
#   failover.sh COMMAND..    kills the process in the pod whose name is added to the command
set -eu

lab=${LAB:-cargo lab}

group() { kubectl get availabilitygroup orders --namespace shop --output "jsonpath={.status.$1}"; }
is_ready() { kubectl wait availabilitygroup orders --namespace shop --for condition=Ready --timeout "$1"; }

is_ready 20m
primary=$(group primary)
files=$(mktemp --directory)
trap 'rm -r "$files"' EXIT
kubectl get configmap orders-ca --namespace shop --output 'jsonpath={.data.ca\.crt}' > "$files/ca.crt"
LAB_PASSWORD=$(kubectl get secret orders-admin --namespace shop --output 'go-template={{.data.password | base64decode}}')
export LAB_PASSWORD
address=$(kubectl get service orders-rw --namespace shop --output 'jsonpath={.spec.clusterIP}')
client() {
    $lab writer --host "$address" --server-name orders-rw.shop.svc --database orders --ca "$files/ca.crt" \
        --ledger "$files/ledger" "$@"
}

# Compiles the client, so that it writes by the time the primary is killed.
$lab --help > /dev/null
client --seconds 90 &
writer=$!
sleep 20
if ! grep --quiet '^acknowledged ' "$files/ledger"; then
    echo "no row was written in 20 seconds" >&2
    wait "$writer"
    exit 1
fi
"$@" "$primary"
echo "killed $primary"
wait "$writer"
is_ready 10m
echo "$(group primary) is primary; the parts of the failover: $(group lastFailover.steps)"
client --check
test "$(group primary)" != "$primary"
