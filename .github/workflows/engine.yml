# The questions of tests/engine and the self-test, on real SQL Server.
name: engine
on:
  schedule: [{cron: "17 3 * * *"}]
  workflow_dispatch:
  pull_request: {types: [labeled]}
permissions: {contents: read}
jobs:
  questions:
    if: github.event_name != 'pull_request' || github.event.label.name == 'engine'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        version: ["2019", "2022", "2025"]
    env:
      IMAGE: mcr.microsoft.com/mssql/server:${{ matrix.version }}-latest
      QUORATE_ENGINE_PASSWORD: Secret-1-word
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: rustup toolchain install --no-self-update
      - run: cargo test --locked --test engine --no-run
      - name: ask
        run: |
          set -o pipefail
          tests/engine/ask.sh | tee "engine-${{ matrix.version }}.md"
      # Asked all the same when an answer was not as assumed.
      - name: the operator's look on half a processor
        if: ${{ !cancelled() }}
        run: |
          set -o pipefail
          CPUS=0.5 tests/engine/ask.sh look | tee --append "engine-${{ matrix.version }}.md"
      - name: the name that 2025 has for Standard Developer
        if: ${{ !cancelled() && matrix.version == '2025' }}
        run: |
          EDITION=DeveloperStandard docker compose --file tests/engine/compose.yaml up --detach --force-recreate orders-3
          sleep 60
          docker compose --file tests/engine/compose.yaml logs orders-3 | grep -i edition | tee -a engine-2025.md
      - name: an update from an older build, and the way back
        if: ${{ !cancelled() && matrix.version == '2022' }}
        env: {OLDER_IMAGE: "mcr.microsoft.com/mssql/server:2022-CU20-ubuntu-22.04"}
        run: |
          set -o pipefail
          tests/engine/ask.sh | tee --append engine-2022.md
      - name: the same for a single instance
        if: ${{ !cancelled() && matrix.version == '2022' }}
        run: |
          set -o pipefail
          tests/engine/update.sh mcr.microsoft.com/mssql/server:2022-CU20-ubuntu-22.04 "$IMAGE" | tee --append engine-2022.md
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: engine-${{ matrix.version }}
          path: |
            engine-${{ matrix.version }}.md
            tests/engine/tls/containers.log
  selftest:
    if: github.event_name != 'pull_request' || github.event.label.name == 'engine'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        include:
          - {version: "2019", older: 2019-CU31-ubuntu-20.04}
          - {version: "2022", older: 2022-CU22-ubuntu-22.04}
          - {version: "2025", older: 2025-CU10-ubuntu-24.04}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - name: room for the images of SQL Server on three nodes
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - run: rustup toolchain install --no-self-update
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with: {python-version-file: .python-version}
      - name: the commands of the quickstart
        run: |
          # shellcheck disable=SC2016 # The backticks are those of Markdown.
          bash -ex <(sed -n '/^```sh/,/^```$/{/^```/!p}' docs/guides/quickstart.md)
      - name: sqlcmd in the pods, through the plugin
        run: |
          release/kubectl-quorate sql orders --namespace shop "SELECT @@SERVERNAME"
          echo "SELECT @@SERVERNAME" | release/kubectl-quorate sql orders --read --namespace shop
      # SQL Server 2019 cannot use it, and skips those steps.
      - name: an S3 server
        if: ${{ !cancelled() }}
        run: |
          kubectl delete availabilitygroups --all --namespace shop
          openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s3.shop.svc -addext subjectAltName=DNS:s3.shop.svc \
            -keyout tls.key -out ca.crt
          openssl rand -hex 16 | tr -d '\n' > secretAccessKey
          kubectl create secret generic store --namespace shop --from-literal accessKeyId=engine \
            --from-file secretAccessKey --from-file ca.crt --from-file tls.key
          kubectl apply --namespace shop --filename tests/engine/store.yaml
          kubectl wait pod/s3 --namespace shop --for condition=Ready --timeout 5m
      - name: the whole self-test
        if: ${{ !cancelled() }}
        run: |
          release/kubectl-quorate selftest --namespace shop --accept-eula --full \
            --from-image mcr.microsoft.com/mssql/server:${{ matrix.older }} \
            --image mcr.microsoft.com/mssql/server:${{ matrix.version }}-latest \
            --store s3://s3.shop.svc:9000/backups --store-secret store \
            --file selftest.json --junit selftest.xml
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: selftest-${{ matrix.version }}
          path: |
            selftest.*
            release/quorate-selftest-*.json
