# Five ways to run a migration tool as the script of staged-upgrade.yaml. Keep one. Each image is the tool's, plus your migrations
# in /migrations, and needs /bin/sh. Service account `migrations` needs no rights. The commands follow each tool's documentation;
# they have not been run against SQL Server, so rehearse first.
apiVersion: quorate.dev/v1alpha1
kind: RollingUpgrade
metadata: {name: shop-v2-flyway, namespace: shop}
spec:
  production: {availabilityGroup: orders, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2, endpoint: shop-v2}
  traffic: {service: shop, database: orders}
  rehearsal: First
  approvals: {start: Manual}
  script:
    job:
      template:
        template:
          spec:
            serviceAccountName: migrations
            containers:
              - name: flyway
                image: registry.example.com/shop-flyway:2
                command: [/bin/sh, -ec]
                args:
                  - |
                    keytool -importcert -noprompt -file "$QUORATE_AUTHORITIES_FILE" -keystore /tmp/ca.jks -storepass changeit
                    export FLYWAY_URL="jdbc:sqlserver://${QUORATE_SERVER%,*}:${QUORATE_SERVER#*,};databaseName=$QUORATE_DATABASE;encrypt=true;trustStore=/tmp/ca.jks;trustStorePassword=changeit"
                    export FLYWAY_USER="$QUORATE_LOGIN" FLYWAY_PASSWORD="$(cat "$QUORATE_PASSWORD_FILE")"
                    flyway -locations=filesystem:/migrations migrate
---
apiVersion: quorate.dev/v1alpha1
kind: RollingUpgrade
metadata: {name: shop-v2-liquibase, namespace: shop}
spec:
  production: {availabilityGroup: orders, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2, endpoint: shop-v2}
  traffic: {service: shop, database: orders}
  rehearsal: First
  approvals: {start: Manual}
  script:
    job:
      template:
        template:
          spec:
            serviceAccountName: migrations
            containers:
              - name: liquibase
                # Since 5.0 its image has no drivers. Build yours with: RUN lpm add mssql --global
                image: registry.example.com/shop-liquibase:2
                command: [/bin/sh, -ec]
                args:
                  - |
                    keytool -importcert -noprompt -file "$QUORATE_AUTHORITIES_FILE" -keystore /tmp/ca.jks -storepass changeit
                    export LIQUIBASE_COMMAND_URL="jdbc:sqlserver://${QUORATE_SERVER%,*}:${QUORATE_SERVER#*,};databaseName=$QUORATE_DATABASE;encrypt=true;trustStore=/tmp/ca.jks;trustStorePassword=changeit"
                    export LIQUIBASE_COMMAND_USERNAME="$QUORATE_LOGIN" LIQUIBASE_COMMAND_PASSWORD="$(cat "$QUORATE_PASSWORD_FILE")"
                    liquibase --search-path=/migrations update --changelog-file=changelog.sql --context-filter=prod
---
apiVersion: quorate.dev/v1alpha1
kind: RollingUpgrade
metadata: {name: shop-v2-goose, namespace: shop}
spec:
  production: {availabilityGroup: orders, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2, endpoint: shop-v2}
  traffic: {service: shop, database: orders}
  rehearsal: First
  approvals: {start: Manual}
  script:
    job:
      template:
        template:
          spec:
            serviceAccountName: migrations
            containers:
              - name: goose
                image: registry.example.com/shop-goose:2
                command: [/bin/sh, -ec]
                args:
                  - |
                    export SSL_CERT_FILE="$QUORATE_AUTHORITIES_FILE" GOOSE_DRIVER=mssql
                    export GOOSE_DBSTRING="server=${QUORATE_SERVER%,*};port=${QUORATE_SERVER#*,};database=$QUORATE_DATABASE;encrypt=true;user id=$QUORATE_LOGIN;password=$(cat "$QUORATE_PASSWORD_FILE")"
                    goose -dir /migrations up
---
apiVersion: quorate.dev/v1alpha1
kind: RollingUpgrade
metadata: {name: shop-v2-grate, namespace: shop}
spec:
  production: {availabilityGroup: orders, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2, endpoint: shop-v2}
  traffic: {service: shop, database: orders}
  rehearsal: First
  approvals: {start: Manual}
  script:
    job:
      template:
        template:
          spec:
            serviceAccountName: migrations
            containers:
              - name: grate
                image: registry.example.com/shop-grate:2
                command: [/bin/sh, -ec]
                args:
                  - |
                    # grate takes its connection string only as an argument. The login lasts for one attempt.
                    export SSL_CERT_FILE="$QUORATE_AUTHORITIES_FILE"
                    /app/grate --silent --files=/migrations --environment=PROD --createdatabase=false --output=/tmp/grate \
                      --connectionstring="Server=$QUORATE_SERVER;Database=$QUORATE_DATABASE;Encrypt=True;User Id=$QUORATE_LOGIN;Password=$(cat "$QUORATE_PASSWORD_FILE")"
---
apiVersion: quorate.dev/v1alpha1
kind: RollingUpgrade
metadata: {name: shop-v2-sqlcmd, namespace: shop}
spec:
  production: {availabilityGroup: orders, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2, endpoint: shop-v2}
  traffic: {service: shop, database: orders}
  rehearsal: First
  approvals: {start: Manual}
  script:
    job:
      template:
        template:
          spec:
            serviceAccountName: migrations
            containers:
              - name: sqlcmd
                image: registry.example.com/shop-sqlcmd:2
                command: [/bin/sh, -ec]
                args:
                  - |
                    # For files with :r, :connect or other directives.
                    export SSL_CERT_FILE="$QUORATE_AUTHORITIES_FILE" SQLCMDPASSWORD="$(cat "$QUORATE_PASSWORD_FILE")"
                    cd /migrations
                    sqlcmd -S "$QUORATE_SERVER" -d "$QUORATE_DATABASE" -U "$QUORATE_LOGIN" -N -b -I -i deploy.sql
