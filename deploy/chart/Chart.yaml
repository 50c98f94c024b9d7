apiVersion: v2
name: quorate
description: An operator for SQL Server Always On availability groups
# `helm package --version` puts the version of a release here.
version: 0.0.0
kubeVersion: ">=1.30.0-0"
keywords: [sql-server, mssql, availability-groups, high-availability, database, operator]
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  # Until somebody has run Quorate with real SQL Server.
  artifacthub.io/prerelease: "true"
  artifacthub.io/crds: |
    - kind: AvailabilityGroup
      version: v1alpha1
      name: availabilitygroups.quorate.dev
      displayName: Availability group
      description: SQL Server instances, their databases and logins, and automatic failover between them
    - kind: Backup
      version: v1alpha1
      name: backups.quorate.dev
      displayName: Backup
      description: Takes a full backup of a group now
    - kind: Failover
      version: v1alpha1
      name: failovers.quorate.dev
      displayName: Failover
      description: Makes another replica the primary
    - kind: RollingUpgrade
      version: v1alpha1
      name: rollingupgrades.quorate.dev
      displayName: Staged upgrade
      description: Upgrades an application together with its databases, on a copy that takes over
  artifacthub.io/crdsExamples: |
    - apiVersion: quorate.dev/v1alpha1
      kind: AvailabilityGroup
      metadata: {name: orders, namespace: shop}
      spec:
        acceptEula: true
        image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
        edition: Developer
        synchronous: {replicas: 3}
        databases: [{name: orders}]
        storage: {size: 2Gi}
        resources: {requests: {cpu: 250m, memory: 2500Mi}, limits: {memory: 2500Mi}}
