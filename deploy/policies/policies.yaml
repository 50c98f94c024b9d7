# Who may ask Quorate for what is decided by the rights of who asks. Kubernetes 1.30 or later. An operator needs the role of this
# version (../base/role.yaml) before the first policy is there: without it no election can be recorded.
# The defaults in matchConstraints are written out. Otherwise a second tool that applies this gets a conflict.
#
# Elections and upgrades are recorded in statuses: only the operator's role has the right that is asked for here.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-status, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [availabilitygroups/status, backups/status, failovers/status, rollingupgrades/status], operations: [UPDATE], scope: "*"}
  validations:
    - expression: >-
        authorizer.group('internal.quorate.dev').resource('statuses').namespace(request.namespace)
        .check('update').allowed()
      message: >-
        only Quorate writes a status: it decides which replica is promoted
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-status, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-status, validationActions: [Deny]}
---
# Pods of the image that a group names get the Secrets that it names, and those that Quorate made for the group: whoever names one, or
# changes the image of a group that is there, must be able to read Secrets anyway.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-secrets, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [availabilitygroups], operations: [CREATE, UPDATE], scope: "*"}
  variables:
    # A new group gets the volumes and Secrets that one of its name has left. Everybody may use images that begin like this.
    - name: images
      expression: '["mcr.microsoft.com/mssql/"]'
    # For the new spec and the old one: the settings that make somebody an administrator, as key=value. YAML may nest the keys.
    - name: signIn
      expression: >-
        [dyn(object.spec), oldObject == null ? dyn({}) : dyn(oldObject.spec)].map(spec, 'configuration' in spec ? spec.configuration : {})
        .map(all, all.map(key, type(all[key]) == map ? all[key].map(name, key + '.' + name + '=' + string(all[key][name])) : [key + '=' + string(all[key])])
        .map(lines, lines.filter(line, line.matches('^(?i)network[.](aad|kerberos|privilegedadaccount|disablesssd|enablekdcfromkrb5conf|forcesecureldap)'))))
    - name: connections
      expression: >-
        [dyn(object.spec), oldObject == null ? dyn({}) : dyn(oldObject.spec)].map(spec,
        ('logins' in spec ? spec.logins : []).map(login, 'connectionSecret' in login, [login.name, login.connectionSecret]))
    - name: now
      expression: >-
        [object.spec.image] + (has(object.spec.adminSecret) ? [object.spec.image + ' sa ' + object.spec.adminSecret.name + ' ' + object.spec.adminSecret.key] : [])
        + (has(object.spec.tls) && has(object.spec.tls.secretName) && object.spec.tls.secretName != ''
        ? [object.spec.image + ' tls ' + object.spec.tls.secretName] : [])
        + (has(object.spec.logins) ? object.spec.logins.map(login,
        object.spec.image + ' login ' + login.?passwordSecret.name.orValue('') + ' ' + login.?passwordSecret.key.orValue('') + ' ' + login.name) : [])
    - name: before
      expression: >-
        oldObject == null ? (variables.images.exists(start, object.spec.image.startsWith(start)) ? [object.spec.image] : [])
        : [oldObject.spec.image] + (has(oldObject.spec.adminSecret) ? [oldObject.spec.image + ' sa ' + oldObject.spec.adminSecret.name + ' ' + oldObject.spec.adminSecret.key] : [])
        + (has(oldObject.spec.tls) && has(oldObject.spec.tls.secretName) && oldObject.spec.tls.secretName != ''
        ? [oldObject.spec.image + ' tls ' + oldObject.spec.tls.secretName] : [])
        + (has(oldObject.spec.logins) ? oldObject.spec.logins.map(login,
        oldObject.spec.image + ' login ' + login.?passwordSecret.name.orValue('') + ' ' + login.?passwordSecret.key.orValue('') + ' ' + login.name) : [])
  validations:
    - expression: >-
        variables.now.all(name, name in variables.before)
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        the pods can read the group's Secrets: naming a Secret or login, changing spec.image, or creating a group with an image that
        policy quorate-secrets does not list requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        variables.connections[0] == variables.connections[1] ||
        ['create', 'delete'].all(verb, authorizer.group('').resource('secrets').namespace(request.namespace).check(verb).allowed())
      message: >-
        Quorate writes and deletes the Secret that connectionSecret names: setting, changing or removing it requires permission to create and
        delete secrets in this namespace
      reason: Forbidden
    - expression: >-
        (oldObject == null ? !has(object.spec.backup) && !has(object.spec.restoreFrom)
        : has(object.spec.backup) == has(oldObject.spec.backup) && (!has(object.spec.backup) || object.spec.backup == oldObject.spec.backup))
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        spec.backup and spec.restoreFrom use object store credentials and decide where all data goes: changing them requires permission to get
        secrets in this namespace
      reason: Forbidden
    - expression: >-
        ((!has(object.spec.restoreFrom) || oldObject != null && has(oldObject.spec.restoreFrom) && object.spec.restoreFrom == oldObject.spec.restoreFrom)
        && (!has(object.spec.databases) || object.spec.databases.all(database, !has(database.restoreFrom)
        || !has(database.restoreFrom.line) && !has(database.restoreFrom.store)
        || oldObject != null && has(oldObject.spec.databases) && database in oldObject.spec.databases)))
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        restoreFrom.line and restoreFrom.store may name another group's backups: setting them requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        !has(object.spec.importFrom) || oldObject != null && has(oldObject.spec.importFrom) && object.spec.importFrom == oldObject.spec.importFrom
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        spec.importFrom uses object store credentials and brings in databases and logins: changing it requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        !has(dyn(object.spec).stageOf) || !has(dyn(object.spec).stageOf.database)
        || oldObject != null && has(dyn(oldObject.spec).stageOf) && dyn(object.spec).stageOf == dyn(oldObject.spec).stageOf
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        spec.stageOf.database gives the group another one's CA, sa password and clients: setting it requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        !has(dyn(object.spec).stageOf)
        || (oldObject == null ? !has(dyn(object.spec).stageOf.expireBackups)
        : has(dyn(oldObject.spec).stageOf) && dyn(object.spec).stageOf == dyn(oldObject.spec).stageOf)
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        spec.stageOf lets the group read and expire another one's backups: changing it, or setting expireBackups, requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        !has(object.spec.storage.deletionPolicy) || object.spec.storage.deletionPolicy != 'Delete'
        || oldObject != null && has(oldObject.spec.storage.deletionPolicy) && oldObject.spec.storage.deletionPolicy == 'Delete'
        || authorizer.group('').resource('persistentvolumeclaims').namespace(request.namespace)
        .check('delete').allowed()
      message: >-
        deletionPolicy Delete deletes the volumes with the group: setting it requires permission to delete persistentvolumeclaims in this
        namespace
      reason: Forbidden
    - expression: >-
        (has(object.spec.disableSa) && object.spec.disableSa) == (oldObject != null && has(oldObject.spec.disableSa) && oldObject.spec.disableSa)
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        spec.disableSa controls administrator access: changing it requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        (['serverObjects', 'encryption'].all(field, field in dyn(object.spec) ?
        oldObject != null && field in dyn(oldObject.spec) && dyn(object.spec)[field] == dyn(oldObject.spec)[field] :
        oldObject == null || !(field in dyn(oldObject.spec))) &&
        (!has(object.spec.databases) || object.spec.databases.all(database, !has(dyn(database).masterKeyPasswordSecret) ||
        oldObject != null && has(oldObject.spec.databases) && database in oldObject.spec.databases))) ||
        authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        spec.serverObjects, spec.encryption and masterKeyPasswordSecret act as sysadmin and read Secrets: changing them requires
        permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        !has(dyn(object.spec).readOnlyRouting) || !has(dyn(object.spec).readOnlyRouting.address) ||
        oldObject != null && has(dyn(oldObject.spec).readOnlyRouting) && dyn(object.spec).readOnlyRouting == dyn(oldObject.spec).readOnlyRouting ||
        authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        readers send their passwords to spec.readOnlyRouting.address: setting it requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        [0, 1].all(side, variables.signIn[side].all(lines, lines.all(line, variables.signIn[1 - side].exists(others, line in others))))
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        the settings for Entra ID and Active Directory in spec.configuration decide who is an administrator: changing them requires
        permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        oldObject == null || (has(object.spec.adminSecret) || !has(oldObject.spec.adminSecret))
        && (object.spec.?tls.?secretName.orValue('') != '' || oldObject.spec.?tls.?secretName.orValue('') == '')
        && (has(object.spec.twin) || !has(oldObject.spec.twin))
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        removing spec.adminSecret, spec.tls.secretName or spec.twin replaces the password of sa or the certificate, or ends the copy in the
        other region: it requires permission to get secrets in this namespace
      reason: Forbidden
    - expression: >-
        !has(object.spec.twin)
        || (oldObject != null && has(oldObject.spec.twin) && object.spec.twin.card == oldObject.spec.twin.card)
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .check('get').allowed()
      message: >-
        the twin receives all data and password hashes: setting spec.twin.card requires permission to get secrets in
        this namespace
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-secrets, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-secrets, validationActions: [Deny]}
---
# These fields run any container, with any volume, Secret or service account of the namespace. So does another image beside them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-pods, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [availabilitygroups], operations: [CREATE, UPDATE], scope: "*"}
  variables:
    - name: fields
      expression: "['env', 'envFrom', 'volumes', 'volumeMounts', 'sidecars', 'serviceAccountName', 'hostAliases', 'dnsPolicy', 'dnsConfig', 'securityContext']"
    # For the new spec and the old one: for each mode, those of the fields that its pods get. A mode's own block replaces spec.pod.
    - name: pods
      expression: >-
        [dyn(object.spec), oldObject == null ? dyn({}) : dyn(oldObject.spec)].map(spec,
        ['synchronous', 'asynchronous', 'configurationOnly']
        .map(mode, mode in spec && 'pod' in spec[mode] ? spec[mode].pod : 'pod' in spec ? spec.pod : dyn({}))
        .map(pod, variables.fields.map(field, field in pod, [dyn(field), pod[field], spec.image])))
  validations:
    - expression: >-
        variables.pods[0] == variables.pods[1] ||
        authorizer.group('').resource('pods').namespace(request.namespace).check('create').allowed()
      message: >-
        changing or removing the pods' variables, volumes, sidecars, service account, DNS or security context, or the image of such pods,
        requires permission to create pods in this namespace
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-pods, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-pods, validationActions: [Deny]}
---
# The script of an upgrade may be a Job of one's own, which runs as any service account of the namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-jobs, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [rollingupgrades], operations: [CREATE, UPDATE], scope: "*"}
  validations:
    - expression: >-
        !has(object.spec.script) || !has(object.spec.script.job)
        || (oldObject != null && has(oldObject.spec.script) && has(oldObject.spec.script.job) && object.spec.script.job == oldObject.spec.script.job)
        || authorizer.group('batch').resource('jobs').namespace(request.namespace)
        .check('create').allowed()
      message: >-
        spec.script.job requires permission to create jobs in this namespace
      reason: Forbidden
    - expression: >-
        !has(dyn(object.spec).production.endpoint)
        || has(dyn(object.spec).traffic.oldPods) && dyn(object.spec).traffic.oldPods != 'Restart'
        || oldObject != null && dyn(object.spec).traffic == dyn(oldObject.spec).traffic
        || authorizer.group('').resource('pods').namespace(request.namespace)
        .check('delete').allowed()
      message: >-
        spec.traffic.oldPods Restart, the default, requires permission to delete pods in this namespace; otherwise set it to Keep
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-jobs, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-jobs, validationActions: [Deny]}
---
# Whoever may switch over need not be one who may lose data.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-data-loss, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [failovers], operations: [CREATE], scope: "*"}
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [rollingupgrades], operations: [CREATE, UPDATE], scope: "*"}
  validations:
    - expression: >-
        !has(dyn(object.spec).discardStageWrites) || !dyn(object.spec).discardStageWrites
        || oldObject != null && has(dyn(oldObject.spec).discardStageWrites) && dyn(oldObject.spec).discardStageWrites
        || authorizer.group('quorate.dev').resource('failovers').namespace(request.namespace)
        .check('force').allowed()
      message: >-
        discardStageWrites discards acknowledged commits: it requires the verb force on failovers (ClusterRole quorate-force)
      reason: Forbidden
    - expression: >-
        request.resource.resource != 'failovers' || dyn(object.spec).mode != 'Forced'
        || authorizer.group('quorate.dev').resource('failovers').namespace(request.namespace)
        .check('force').allowed()
      message: >-
        mode Forced can lose acknowledged commits: it requires the verb force on failovers (ClusterRole quorate-force)
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-data-loss, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-data-loss, validationActions: [Deny]}
---
# Whoever has the token of the operator's account changes only what belongs to Quorate. It holds for every installation. The
# name keeps it away from administrators and GitOps tools, whose wildcards include that right.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-account, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: ["", apps, batch, policy, networking.k8s.io]
        apiVersions: ["*"]
        resources:
          [pods, pods/status, services, configmaps, secrets, persistentvolumeclaims, deployments, statefulsets, jobs, poddisruptionbudgets, networkpolicies]
        operations: [CREATE, UPDATE, DELETE]
        scope: "*"
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [rollingupgrades], operations: [UPDATE], scope: "*"}
  matchConditions:
    - name: by-the-operator
      expression: >-
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:quorate$')
        && authorizer.group('internal.quorate.dev').resource('statuses').namespace(request.namespace).check('update').allowed()
  variables:
    - name: labels
      expression: "(oldObject == null ? object : oldObject).metadata.?labels.orValue({})"
  validations:
    - expression: >-
        request.resource.resource == 'rollingupgrades' ? object.spec == oldObject.spec
        : 'quorate.dev/group' in variables.labels || 'quorate.dev/upgrade' in variables.labels
        || request.resource.resource == 'services' && request.operation == 'UPDATE' && variables.labels[?'quorate.dev/traffic'].orValue('') == 'true'
        || request.resource.resource == 'pods' && request.operation == 'DELETE'
        && oldObject.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false))
      message: >-
        the operator's account may change only objects labelled quorate.dev/group or quorate.dev/upgrade, and no spec of an upgrade;
        it may also route a Service labelled quorate.dev/traffic, and restart a pod that has a controller
      reason: Forbidden
    - expression: "request.resource.resource != 'pods' || request.operation != 'CREATE' || request.dryRun"
      message: the operator's account may create pods only in a dry run
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-account, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-account, validationActions: [Deny]}
---
# A manifest that was pruned by mistake costs a message, not an outage. Label the namespace, too: while a namespace is deleted, its
# pods and Secrets go, whatever labels the group has.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-deletion, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {matchLabels: {quorate.dev/deletion-protection: "true"}}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [availabilitygroups], operations: [DELETE], scope: "*"}
      - {apiGroups: [""], apiVersions: ["*"], resources: [namespaces, persistentvolumeclaims], operations: [DELETE], scope: "*"}
  validations:
    - expression: "false"
      message: >-
        this object is protected against deletion; remove the label quorate.dev/deletion-protection first
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-deletion, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-deletion, validationActions: [Deny]}
---
# The schema cannot have these rules, because their fields have no single type. Without them, the status names the field.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quorate-configuration, annotations: {helm.sh/resource-policy: keep}}
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [quorate.dev], apiVersions: ["*"], resources: [availabilitygroups], operations: [CREATE, UPDATE], scope: "*"}
  variables:
    - name: settings
      expression: "has(dyn(object.spec).configuration) ? dyn(object.spec).configuration : {}"
    - name: keys
      expression: "variables.settings.map(key, type(variables.settings[key]) == map ? variables.settings[key].map(name, key + '.' + name) : [key])"
  validations:
    - expression: "variables.keys.all(keys, keys.all(key, key.matches('^[a-zA-Z]+[.][a-zA-Z0-9_]+$')))"
      message: spec.configuration keys must have the form section.key, as in 'sqlagent.enabled'
    - expression: >-
        variables.keys.all(keys, keys.all(key,
        !key.matches('^(?i)(hadr[.].*|eula[.].*|filelocation[.].*|network[.](tcpport|tlscert|tlskey|ipaddress))$')))
      message: >-
        spec.configuration must not set hadr.*, eula.*, filelocation.*, network.tcpport, network.ipaddress,
        network.tlscert or network.tlskey: the operator manages them; remove the key
    - expression: >-
        !has(object.spec.edition) || !object.spec.edition.matches('(?i)standard') || !has(dyn(object.spec).secondaryConnections)
        || string(dyn(object.spec).secondaryConnections) in ['No', 'false']
      message: >-
        spec.secondaryConnections must be No with edition Standard, whose secondaries cannot be read; omit it, or set spec.edition
        to Enterprise
    - expression: >-
        !has(object.spec.twin) || !has(dyn(object.spec).secondaryConnections) || string(dyn(object.spec).secondaryConnections) == 'All'
      message: spec.twin needs spec.secondaryConnections All, because the operator reads the secondaries; omit secondaryConnections
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quorate-configuration, annotations: {helm.sh/resource-policy: keep}}
spec: {policyName: quorate-configuration, validationActions: [Deny]}
