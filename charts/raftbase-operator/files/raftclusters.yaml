# The RaftCluster resource, written by hand. What it accepts is applied, or shown as pending (condition UpToDate,
# status.updatedReplicas); a field enters with the code that serves it. docs/operator.md explains the fields,
# test/operator/crd.process.test.ts tries every rule on a real API server.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: raftclusters.raftbase.io
  annotations:
    # Deleting the definition deletes every cluster: an uninstall leaves it.
    helm.sh/resource-policy: keep
spec:
  group: raftbase.io
  scope: Namespaced
  names:
    plural: raftclusters
    singular: raftcluster
    kind: RaftCluster
    listKind: RaftClusterList
    shortNames: [rbc]
    categories: [raftbase]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.ready
          description: Voters that are ready, of those that are wanted.
        - name: Leader
          type: string
          jsonPath: .status.leader.name
          description: The pod that leads, as a majority of the voters confirms it.
        - name: Status
          type: string
          jsonPath: .status.phase
          description: The state of the cluster in one word.
        - name: Problem
          type: string
          jsonPath: .status.problem
          description: The reason of what needs attention; empty when nothing does.
        - name: Version
          type: string
          jsonPath: .status.version
          description: The version that runs on every member.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Checked
          type: date
          jsonPath: .status.checkedAt
          description: >-
            How long ago the operator confirmed this line. It does so every minute: after more than two, no operator acts,
            and the line may be out of date.
        - name: Quorum
          type: string
          priority: 1
          jsonPath: .status.conditions[?(@.type=="QuorumAvailable")].status
          description: Whether a majority answers linearizable reads.
        - name: Term
          type: integer
          priority: 1
          jsonPath: .status.leader.term
          description: The Raft term of the leader.
        - name: Updated
          type: integer
          priority: 1
          jsonPath: .status.updatedReplicas
          description: Pods that run the current template.
        - name: Operation
          type: string
          priority: 1
          jsonPath: .status.operation.type
          description: What the operator is carrying out.
        - name: Last-Backup
          type: date
          priority: 1
          jsonPath: .status.lastBackup.completionTime
          description: How old the newest good backup is.
        - name: Message
          type: string
          priority: 1
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          description: Why the cluster is not ready, or that it is.
      schema:
        openAPIV3Schema:
          type: object
          description: A cluster of raftbase members that replicate one key space by Raft.
          required: [spec]
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 45 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              message: >-
                metadata.name must be at most 45 characters: lower-case letters, digits and dashes, first a letter,
                last no dash
            - rule: >-
                !has(self.spec.pod) || !has(self.spec.pod.volumes) || self.spec.pod.volumes.all(v, !has(v.persistentVolumeClaim)
                || !v.persistentVolumeClaim.claimName.matches('^data-.+-[0-9]$')
                || v.persistentVolumeClaim.claimName.substring(5, size(v.persistentVolumeClaim.claimName) - 2) != self.metadata.name)
              fieldPath: .spec.pod.volumes
              message: a member's data volume cannot be mounted a second time; name another claim
            - rule: >-
                !has(self.spec.backup) || !has(self.spec.backup.archive) || !has(self.spec.backup.pvc)
                || !self.spec.backup.pvc.claimName.matches('^data-.+-[0-9]$')
                || self.spec.backup.pvc.claimName.substring(5, size(self.spec.backup.pvc.claimName) - 2) != self.metadata.name
              fieldPath: .spec.backup.pvc.claimName
              message: an archive on a member's data volume would be lost with it; name another claim
            - rule: >-
                !has(self.spec.image) || !has(self.spec.image.digests) || !has(oldSelf.spec.image)
                || !has(oldSelf.spec.image.digests) || !has(oldSelf.status)
                || oldSelf.spec.image.digests.all(v, v in self.spec.image.digests
                || !((has(oldSelf.status.version) && v == oldSelf.status.version)
                || (has(oldSelf.status.rollbackVersion) && v == oldSelf.status.rollbackVersion)))
              fieldPath: .spec.image.digests
              message: keep the digests of status.version and status.rollbackVersion until the upgrade is final
            # What is no version is refused where it stands, and by nothing else.
            - rule: >-
                !self.spec.version.matches('^[0-9]{1,18}[.][0-9]{1,18}[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                || self.spec.version == oldSelf.spec.version || !has(oldSelf.status) || !has(oldSelf.status.clusterId)
                || (has(oldSelf.status.rollbackVersion) && self.spec.version == oldSelf.status.rollbackVersion)
                || (int(self.spec.version.split('.')[0]) == int(oldSelf.spec.version.split('.')[0])
                && int(self.spec.version.split('.')[1]) >= int(oldSelf.spec.version.split('.')[1])
                && int(self.spec.version.split('.')[1]) <= int(oldSelf.spec.version.split('.')[1]) + 1)
              message: >-
                spec.version may advance by at most one minor version at a time, and go back only within its minor
                version or to status.rollbackVersion
            - rule: >-
                !self.spec.version.matches('^[0-9]{1,18}[.][0-9]{1,18}[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                || self.spec.version == oldSelf.spec.version || !has(oldSelf.status) || !has(oldSelf.status.clusterId)
                || !has(oldSelf.status.operation) || oldSelf.status.operation.type != 'Rollout'
                || (has(oldSelf.status.rollbackVersion) && self.spec.version == oldSelf.status.rollbackVersion)
                || self.spec.version.split('.')[1] == oldSelf.spec.version.split('.')[1]
              message: >-
                a rollout is under way: until it has ended, spec.version may only go back to status.rollbackVersion or
                change within its minor version
            - rule: >-
                !self.spec.version.matches('^[0-9]{1,18}[.][0-9]{1,18}[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                || self.spec.version == oldSelf.spec.version
                || !has(oldSelf.status) || !has(oldSelf.status.rollbackVersion)
                || self.spec.version == oldSelf.status.rollbackVersion
                || self.spec.version.split('.')[1] == oldSelf.spec.version.split('.')[1]
              message: >-
                the last change of version is not final yet: until status.rollbackVersion is gone (UpgradeFinalized),
                spec.version may only go back there or change within its minor version
            - rule: >-
                self.spec.replicas == oldSelf.spec.replicas || self.spec.replicas == 0
                || !has(oldSelf.status) || !has(oldSelf.status.operation) || oldSelf.status.operation.type != 'ScaleUp'
                || !has(oldSelf.status.operation.toReplicas)
                || self.spec.replicas >= oldSelf.status.operation.toReplicas
                || (has(oldSelf.status.operation.fromReplicas)
                && self.spec.replicas == oldSelf.status.operation.fromReplicas)
              message: >-
                the cluster is growing: until that has ended, only more members or, to cancel it, the number it started
                from can be asked for
            - rule: >-
                self.spec.replicas == oldSelf.spec.replicas
                || !has(oldSelf.status) || !has(oldSelf.status.operation) || oldSelf.status.operation.type != 'ScaleDown'
                || !has(oldSelf.status.operation.toReplicas)
                || self.spec.replicas <= oldSelf.status.operation.toReplicas
                || (has(oldSelf.status.operation.fromReplicas)
                && self.spec.replicas == oldSelf.status.operation.fromReplicas)
              message: >-
                the cluster is shrinking: until that has ended, only fewer members or, to cancel it, the number it
                started from can be asked for
            - rule: >-
                !isQuantity(string(self.spec.storage.size))
                || !quantity(string(self.spec.storage.size)).isLessThan(quantity(string(oldSelf.spec.storage.size)))
                || !has(oldSelf.status) || !has(oldSelf.status.bootstrap)
                || (has(oldSelf.status.volumeSize)
                && !quantity(string(self.spec.storage.size)).isLessThan(quantity(oldSelf.status.volumeSize)))
              message: >-
                spec.storage.size cannot go below status.volumeSize, because volumes do not shrink: restore a backup into a
                new RaftCluster instead
            - rule: >-
                !has(oldSelf.status) || !has(oldSelf.status.bootstrap)
                || (has(self.spec.bootstrap) == has(oldSelf.spec.bootstrap)
                && (!has(self.spec.bootstrap) || self.spec.bootstrap == oldSelf.spec.bootstrap))
                || (has(oldSelf.status.clusterId) && !has(self.spec.bootstrap))
                || (has(self.spec.bootstrap) && has(self.spec.bootstrap.adopt)
                && (has(oldSelf.status.clusterId) || (has(oldSelf.spec.bootstrap) && has(oldSelf.spec.bootstrap.adopt))))
              message: >-
                spec.bootstrap is read once, and this cluster has begun: to begin with other data, make a new RaftCluster
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              type: object
              description: What the cluster shall be.
              required: [version]
              x-kubernetes-validations:
                - rule: >-
                    has(self.clusterDomain) == has(oldSelf.clusterDomain)
                    && (!has(self.clusterDomain) || self.clusterDomain == oldSelf.clusterDomain)
                  message: spec.clusterDomain is part of every peer URL and cannot be changed
                - rule: >-
                    (has(self.tls) && has(self.tls.peer)) == (has(oldSelf.tls) && has(oldSelf.tls.peer))
                  message: spec.tls.peer is part of every peer URL and cannot be added or removed later
                - rule: >-
                    !has(self.auth) || !self.auth.enabled || (has(self.tls) && has(self.tls.client))
                  message: spec.auth.enabled requires spec.tls.client, so that no password is sent in the clear
                - rule: >-
                    !has(self.server) || !has(self.server.quotaBackendBytes) || !has(self.resources)
                    || !has(self.resources.limits) || !('memory' in self.resources.limits)
                    || !isQuantity(string(self.server.quotaBackendBytes))
                    || !isQuantity(string(self.resources.limits['memory']))
                    || quantity(string(self.server.quotaBackendBytes)).isLessThan(quantity(string(self.resources.limits['memory'])))
                  message: >-
                    spec.server.quotaBackendBytes must be less than the memory limit: what members keep is in memory
                - rule: '!has(self.image) || !has(self.image.digests) || self.version in self.image.digests'
                  fieldPath: .image.digests
                  message: there is no digest for spec.version; add one, with the version as its key
                - rule: >-
                    !has(self.application) || !has(self.application.ports) || !has(self.pod) || !has(self.pod.sidecars)
                    || self.pod.sidecars.all(c, !has(c.ports) || c.ports.all(p, self.application.ports.all(a,
                    a.port != p.containerPort && (!has(p.name) || a.name != p.name))))
                  fieldPath: .pod.sidecars
                  message: a sidecar's port has the number or name of one in spec.application.ports; choose another one
                - rule: self.update.backupBefore != 'Required' || has(self.backup)
                  message: spec.update.backupBefore Required needs spec.backup, which says where the backup goes
              properties:
                replicas:
                  type: integer
                  format: int32
                  enum: [0, 1, 3, 5, 7, 9]
                  default: 3
                  description: >-
                    Voting members. Three survive the loss of one, five the loss of two, a single one survives
                    nothing; more than five make writes slower and are seldom worth it. A change adds or removes
                    members while the cluster serves; setting it back cancels the change. 0 stops every member and
                    keeps the data, until it is more again.
                version:
                  type: string
                  maxLength: 32
                  description: >-
                    Version of raftbase the members run, and the tag of their image. A change is rolled out one member
                    at a time, by at most one minor version; status.rollbackVersion is the way back.
                  x-kubernetes-validations:
                    - rule: self.matches('^[0-9]{1,18}[.][0-9]{1,18}[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                      message: spec.version must be a version such as 0.2.1 or 0.3.0-rc.1, without a v before it
                application:
                  type: object
                  description: >-
                    Your own program, which calls startMember(), runs in place of the member image. spec.version names the
                    raftbase that it embeds.
                  required: [image]
                  properties:
                    image:
                      type: string
                      maxLength: 512
                      description: The image, by tag or digest. A change is rolled out one pod at a time, the leader last.
                      x-kubernetes-validations:
                        - rule: >-
                            self.matches('^[A-Za-z0-9][-A-Za-z0-9._:/]*(:[A-Za-z0-9_][-A-Za-z0-9._]*|@sha256:[0-9a-f]{64})$')
                            && !self.contains('://')
                          message: >-
                            spec.application.image needs a tag or a digest, so that a rollback finds it again: write
                            example.com/app:1.2 or example.com/app@sha256:...
                    command:
                      type: array
                      maxItems: 16
                      items:
                        type: string
                        maxLength: 1024
                      description: It replaces the image's ENTRYPOINT.
                    args:
                      type: array
                      maxItems: 48
                      items:
                        type: string
                        maxLength: 1024
                      description: They replace the image's CMD.
                    ports:
                      type: array
                      maxItems: 16
                      description: The program's TCP ports, which the Service NAME-app exposes. The first is also the variable PORT.
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      x-kubernetes-validations:
                        - rule: self.all(a, self.exists_one(b, a.port == b.port))
                          message: spec.application.ports has a port twice, so remove one of them
                      items:
                        type: object
                        required: [name, port]
                        properties:
                          name:
                            type: string
                            maxLength: 15
                            description: The name of the port, in the pod and in the Service.
                            x-kubernetes-validations:
                              - rule: self.matches('^[a-z0-9]+(-[a-z0-9]+)*$') && self.matches('[a-z]')
                                message: a port's name has lower-case letters, digits and single dashes, such as http or h2-admin
                              - rule: "!(self in ['client', 'peer', 'api', 'metrics'])"
                                message: the member's ports are named client, peer, api and metrics, so choose another name
                          port:
                            type: integer
                            format: int32
                            minimum: 1
                            maximum: 65535
                            description: The port that the program listens on.
                            x-kubernetes-validations:
                              - rule: "!(self in [2379, 2380, 2381, 8080])"
                                message: the member listens on 2379, 2380, 2381 and 8080, so choose another port, such as 3000
                    readinessCheck:
                      type: object
                      description: A pod is ready when its member is and this check passes. The default connects to the first port.
                      required: [port]
                      properties:
                        port:
                          type: integer
                          format: int32
                          minimum: 1
                          maximum: 65535
                          description: The port to check.
                          x-kubernetes-validations:
                            - rule: "!(self in [2379, 2380, 2381, 8080])"
                              message: this port is the member's, which is checked anyway, so name a port of the program
                        path:
                          type: string
                          maxLength: 256
                          description: The path of an HTTP GET. Without it, the check opens a TCP connection.
                          x-kubernetes-validations:
                            - rule: self.matches('^/[!-~]*$')
                              message: spec.application.readinessCheck.path begins with a slash and has no spaces, such as /ready
                paused:
                  type: boolean
                  default: false
                  description: >-
                    Stops the operator from changing anything of this cluster; its status is still observed, and it can
                    still be deleted. The members go on by themselves.
                deletionProtection:
                  type: boolean
                  default: false
                  description: >-
                    Refuses to delete this cluster until it is set to false. Where the chart's admission policy is not
                    installed, a deletion is accepted and then held: members and volumes stay until it is set to false.
                clusterDomain:
                  type: string
                  minLength: 1
                  maxLength: 63
                  description: >-
                    DNS domain of the Kubernetes cluster, part of every peer URL. cluster.local unless set; cannot be
                    changed.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      message: >-
                        spec.clusterDomain must be a DNS domain such as cluster.local: lower-case letters, digits and
                        dashes between dots, and no dot at its end
                image:
                  type: object
                  description: Where the members' image comes from.
                  properties:
                    repository:
                      type: string
                      minLength: 1
                      maxLength: 255
                      description: >-
                        Image name without a tag; the tag is spec.version. Unless set, the one the operator was
                        installed with.
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9._:/-]*$') && !self.contains('://')
                          message: >-
                            spec.image.repository must be the name of an image, such as registry.example.org/raftbase/member,
                            without https://, tag and digest
                        - rule: >-
                            !self.matches('^[a-zA-Z0-9._:/-]*:[^/]*$')
                          message: spec.image.repository takes no tag; the tag is spec.version
                    digests:
                      type: object
                      maxProperties: 16
                      additionalProperties: { type: string, maxLength: 71, pattern: '^sha256:[0-9a-f]{64}$' }
                      description: >-
                        The digest of the image for each version. A rollback and the backup before an upgrade use that of
                        the previous version.
                    pullPolicy:
                      type: string
                      enum: [Always, IfNotPresent, Never]
                      description: When the kubelet pulls the image. Kubernetes' default unless set.
                    pullSecrets:
                      type: array
                      maxItems: 8
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      description: Secrets of this namespace with the credentials of a private registry.
                      items:
                        type: object
                        required: [name]
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 253
                            description: Name of the Secret.
                storage:
                  type: object
                  default: { size: 8Gi, whenDeleted: Retain, whenScaled: Delete }
                  description: The volume of each member.
                  x-kubernetes-validations:
                    - rule: has(self.storageClassName) || !has(oldSelf.storageClassName)
                      message: spec.storage.storageClassName cannot be removed; name the class that the volumes shall have
                  properties:
                    size:
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      default: 8Gi
                      description: >-
                        Requested size, at least 256Mi. Plan for three times the state plus 1Gi. With more, volumes
                        grow one by one; where their class cannot, one member after the other moves to a new one.
                      x-kubernetes-validations:
                        - rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('256Mi')) >= 0
                          message: spec.storage.size must be a quantity of at least 256Mi
                    storageClassName:
                      type: string
                      minLength: 1
                      maxLength: 253
                      description: >-
                        StorageClass of the volumes; the default one unless set. With another, one member after the other
                        moves to a new volume.
                      x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          message: >-
                            spec.storage.storageClassName must be the name of a StorageClass: lower-case letters, digits,
                            dots and dashes
                    whenDeleted:
                      type: string
                      enum: [Retain, Delete]
                      default: Retain
                      description: What happens to the volumes when the RaftCluster is deleted.
                    whenScaled:
                      type: string
                      enum: [Retain, Delete]
                      default: Delete
                      description: >-
                        What happens to the volume of a member that is removed because the cluster shrinks. One that is
                        retained is deleted when a new member needs its name.
                resources:
                  type: object
                  description: >-
                    Resources of each member's container. A memory limit also bounds the state: it decides the default
                    of server.quotaBackendBytes. Without a request or limit for them, a member requests 100m of CPU and
                    128Mi of memory.
                  x-kubernetes-validations:
                    - &requests-within-limits
                      rule: >-
                        !has(self.requests) || !has(self.limits) || self.requests.all(k, !(k in self.limits)
                        || !isQuantity(string(self.requests[k])) || !isQuantity(string(self.limits[k]))
                        || quantity(string(self.requests[k])).compareTo(quantity(string(self.limits[k]))) <= 0)
                      message: a request must not exceed the limit of the same resource
                    - rule: >-
                        !has(self.limits) || !('memory' in self.limits) || !isQuantity(string(self.limits['memory']))
                        || quantity(string(self.limits['memory'])).compareTo(quantity('128Mi')) >= 0
                      message: a member needs a memory limit of at least 128Mi
                  properties:
                    requests:
                      type: object
                      maxProperties: 8
                      description: What the scheduler reserves.
                      additionalProperties: &quantity
                        x-kubernetes-int-or-string: true
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                            message: must be a quantity that is not negative, such as 500m or 1Gi
                    limits:
                      type: object
                      maxProperties: 8
                      description: What a member may use at most.
                      additionalProperties: *quantity
                scheduling:
                  type: object
                  default: { antiAffinity: Preferred }
                  description: Where the members run.
                  properties:
                    antiAffinity:
                      type: string
                      enum: [Required, Preferred, None]
                      default: Preferred
                      description: >-
                        Whether members of this cluster must, should or may share a node. With Required a member stays
                        pending while there are fewer nodes than members.
                    topologySpreadConstraints:
                      type: array
                      maxItems: 8
                      description: As in a pod, without labelSelector, which is set to the members of this cluster.
                      items:
                        type: object
                        required: [maxSkew, topologyKey, whenUnsatisfiable]
                        properties:
                          maxSkew:
                            type: integer
                            format: int32
                            minimum: 1
                            description: How unevenly members may be spread.
                          topologyKey:
                            type: string
                            minLength: 1
                            maxLength: 316
                            description: Node label whose values are the domains, such as topology.kubernetes.io/zone.
                          whenUnsatisfiable:
                            type: string
                            enum: [DoNotSchedule, ScheduleAnyway]
                            description: What to do with a member that would break the constraint.
                          minDomains:
                            type: integer
                            format: int32
                            minimum: 1
                            description: Fewest domains there must be; only with DoNotSchedule.
                          nodeAffinityPolicy:
                            type: string
                            enum: [Honor, Ignore]
                            description: Whether nodes that node affinity excludes count.
                          nodeTaintsPolicy:
                            type: string
                            enum: [Honor, Ignore]
                            description: Whether nodes with taints that are not tolerated count.
                    affinity:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      description: >-
                        Affinity as in a pod. It is added to what antiAffinity sets.
                    nodeSelector:
                      type: object
                      maxProperties: 32
                      additionalProperties:
                        type: string
                        maxLength: 63
                      description: Labels a node must have.
                    tolerations:
                      type: array
                      maxItems: 16
                      description: As in a pod.
                      items:
                        type: object
                        properties:
                          key:
                            type: string
                            maxLength: 316
                            description: Key of the taint; empty for every one.
                          operator:
                            type: string
                            enum: [Exists, Equal]
                            description: How value is compared.
                          value:
                            type: string
                            maxLength: 63
                            description: Value of the taint.
                          effect:
                            type: string
                            enum: [NoSchedule, PreferNoSchedule, NoExecute]
                            description: Effect of the taint; empty for every one.
                          tolerationSeconds:
                            type: integer
                            format: int64
                            description: How long a NoExecute taint is tolerated.
                    priorityClassName:
                      type: string
                      maxLength: 253
                      description: PriorityClass of the members' pods.
                podMetadata:
                  type: object
                  description: >-
                    Labels and annotations for the pods of members and Jobs beside the operator's own, which cannot be set here.
                  x-kubernetes-validations:
                    - rule: >-
                        !has(self.labels) || self.labels.all(k, !k.startsWith('raftbase.io/')
                        && !k.startsWith('statefulset.kubernetes.io/') && !k.startsWith('apps.kubernetes.io/')
                        && k != 'controller-revision-hash'
                        && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance',
                        'app.kubernetes.io/component', 'app.kubernetes.io/managed-by', 'app.kubernetes.io/part-of',
                        'app.kubernetes.io/version']))
                      message: >-
                        podMetadata.labels must not contain keys of raftbase.io/, of the StatefulSet controller, or the
                        recommended app.kubernetes.io labels: the operator sets those
                    - rule: >-
                        !has(self.labels) || self.labels.all(k,
                        k.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                        && self.labels[k].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))
                      message: podMetadata.labels has a key or a value that is no label
                    - rule: >-
                        !has(self.annotations) || self.annotations.all(k, !k.startsWith('raftbase.io/') &&
                        k.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                      message: >-
                        podMetadata.annotations has a key that is none, or one of raftbase.io/, which the operator sets
                  properties:
                    labels:
                      type: object
                      maxProperties: 32
                      additionalProperties:
                        type: string
                        maxLength: 63
                      description: Additional labels.
                    annotations:
                      type: object
                      maxProperties: 32
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: Additional annotations.
                serviceAccount:
                  type: object
                  description: The identity of the pods of members and Jobs.
                  x-kubernetes-validations:
                    - rule: '!has(self.name) || !has(self.annotations)'
                      fieldPath: .annotations
                      message: the operator does not change an existing ServiceAccount; annotate it yourself, or remove name
                  properties:
                    name:
                      type: string
                      maxLength: 253
                      pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'
                      description: An existing ServiceAccount to use in place of NAME-member.
                    annotations:
                      type: object
                      maxProperties: 32
                      additionalProperties: { type: string, maxLength: 4096 }
                      description: Annotations of the ServiceAccount NAME-member, such as a cloud role.
                      x-kubernetes-validations:
                        - rule: self.all(k, !k.startsWith('raftbase.io/'))
                          message: annotations of raftbase.io/ are set by the operator
                    automountToken:
                      type: boolean
                      description: Whether the members' pods get a token for the Kubernetes API. The default is false.
                # This is the part of a pod's schema that the restricted Pod Security level allows.
                pod:
                  type: object
                  description: >-
                    Additions to the members' pods. Jobs take the variables, mounts and security contexts too. A change is
                    rolled out one member at a time.
                  x-kubernetes-validations:
                    - rule: '!has(self.volumeMounts) || self.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v, v.name == m.name))'
                      fieldPath: .volumeMounts
                      message: each mount must name a volume of spec.pod.volumes
                    - rule: >-
                        !has(self.initContainers) || self.initContainers.all(c, !has(c.volumeMounts)
                        || c.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v, v.name == m.name)))
                      fieldPath: .initContainers
                      message: each mount must name a volume of spec.pod.volumes
                    - rule: >-
                        !has(self.sidecars) || self.sidecars.all(c, !has(c.volumeMounts)
                        || c.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v, v.name == m.name)))
                      fieldPath: .sidecars
                      message: each mount must name a volume of spec.pod.volumes
                    - rule: >-
                        !has(self.sidecars) || !has(self.initContainers)
                        || self.sidecars.all(s, self.initContainers.all(c, c.name != s.name))
                      fieldPath: .sidecars
                      message: a sidecar has the name of an init container; rename one of them
                  properties:
                    env:
                      type: array
                      maxItems: 128
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      description: Variables of the member's container. NODE_OPTIONS is appended to the operator's.
                      items:
                        type: object
                        required: [name]
                        x-kubernetes-validations:
                          - &one-value
                            rule: '!has(self.value) || !has(self.valueFrom)'
                            message: a variable has either value or valueFrom; remove one of them
                          - rule: self.name != 'POD_NAME' && !self.name.startsWith('RAFTCLUSTER_')
                            fieldPath: .name
                            message: the operator sets POD_NAME and RAFTCLUSTER_*; choose another name
                          - rule: >-
                              !self.name.matches('^RAFTBASE_(NAME|(DATA|WAL|TRUST_DATA)_DIR|MEMBERSHIP_FILE|CONFIG(_FILE)?|TERMINATION_LOG)$')
                              && !self.name.matches('^RAFTBASE_(API_ADDR|.*(CLIENT|PEER|API|METRICS|HTTP)_URLS?)$')
                              && !self.name.matches('^RAFTBASE_(INITIAL_CLUSTER.*|FORCE_NEW_CLUSTER|DISCOVERY.*)$')
                              && !self.name.matches('^RAFTBASE_(HEARTBEAT_INTERVAL|ELECTION_TIMEOUT|AUTO_COMPACTION_.*)$')
                              && !self.name.matches('^RAFTBASE_(SNAPSHOT_LOG|QUOTA_BACKEND)_BYTES$')
                              && !self.name.matches('^RAFTBASE_(PEER_)?(CLIENT_)?((CERT|KEY|TRUSTED_CA)_FILE|AUTO_TLS|CERT_AUTH)$')
                            fieldPath: .name
                            message: >-
                              the operator manages this setting; remove the variable, and use spec.raft, spec.server or
                              spec.tls if one of them has the setting
                          - rule: self.name != 'NODE_OPTIONS' || !has(self.valueFrom)
                            fieldPath: .valueFrom
                            message: NODE_OPTIONS is appended to the operator's, so it needs a value; that may be $(ANOTHER_VARIABLE)
                        properties: &variable
                          name: { type: string, minLength: 1, maxLength: 253, description: The name of the variable. }
                          value: { type: string, description: Its value. }
                          valueFrom:
                            type: object
                            minProperties: 1
                            maxProperties: 1
                            description: The source of its value.
                            properties:
                              configMapKeyRef: &key-reference
                                type: object
                                required: [name, key]
                                description: A key of an object in this namespace.
                                properties:
                                  name: { type: string, description: The name of the object. }
                                  key: { type: string, description: The key. }
                                  optional: { type: boolean, description: Whether it may be missing. }
                              secretKeyRef: *key-reference
                              fieldRef: &field-reference
                                type: object
                                required: [fieldPath]
                                description: A field of the pod.
                                properties:
                                  apiVersion: { type: string, enum: [v1], description: The version of the pod's schema. }
                                  fieldPath: { type: string, description: A path such as status.podIP. }
                              resourceFieldRef:
                                type: object
                                required: [resource]
                                description: A request or limit of this container.
                                properties:
                                  resource: { type: string, description: A path such as limits.memory. }
                                  divisor: { x-kubernetes-int-or-string: true, description: The unit of the value. }
                    envFrom: &env-from
                      type: array
                      maxItems: 16
                      description: ConfigMaps and Secrets whose keys become variables.
                      items:
                        type: object
                        x-kubernetes-validations:
                          - rule: has(self.configMapRef) != has(self.secretRef)
                            message: give exactly one of configMapRef and secretRef
                        properties:
                          prefix: { type: string, description: A prefix for each name. }
                          configMapRef: &object-reference
                            type: object
                            required: [name]
                            description: An object in this namespace.
                            properties:
                              name: { type: string, description: The name of the object. }
                              optional: { type: boolean, description: Whether it may be missing. }
                          secretRef: *object-reference
                    volumes:
                      type: array
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      description: Additional volumes.
                      items:
                        type: object
                        required: [name]
                        x-kubernetes-validations:
                          - rule: >-
                              !(self.name in ['data', 'membership', 'config', 'peer-tls', 'server-tls', 'backups', 'scratch',
                              'cluster-tls', 'cluster-auth', 'storage-credentials', 'storage-ca', 'raftbase-tmp'])
                            fieldPath: .name
                            message: the operator has a volume of this name in members or Jobs; choose another name
                          - rule: >-
                              [has(self.emptyDir), has(self.configMap), has(self.secret), has(self.downwardAPI),
                              has(self.projected), has(self.csi), has(self.persistentVolumeClaim)].exists_one(given, given)
                            message: >-
                              give exactly one of emptyDir, configMap, secret, downwardAPI, projected, csi and
                              persistentVolumeClaim
                        properties:
                          name: { type: string, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', description: The name of the volume. }
                          emptyDir:
                            type: object
                            description: A directory that lasts as long as the pod.
                            properties:
                              medium: { type: string, description: Memory makes it a tmpfs. }
                              sizeLimit: { x-kubernetes-int-or-string: true, description: The most that it may hold. }
                          configMap:
                            type: object
                            required: [name]
                            description: The keys of a ConfigMap as files.
                            properties:
                              name: { type: string, description: The name of the ConfigMap. }
                              optional: { type: boolean, description: Whether it may be missing. }
                              defaultMode: &mode { type: integer, minimum: 0, maximum: 511, description: The permissions of files. }
                              items: &key-paths
                                type: array
                                description: The keys to mount. The default is all of them.
                                items:
                                  type: object
                                  required: [key, path]
                                  properties:
                                    key: { type: string, description: The key. }
                                    path: { type: string, description: The relative path of the file. }
                                    mode: *mode
                          secret:
                            type: object
                            required: [secretName]
                            description: The keys of a Secret as files.
                            properties:
                              secretName: { type: string, description: The name of the Secret. }
                              optional: { type: boolean, description: Whether it may be missing. }
                              defaultMode: *mode
                              items: *key-paths
                          downwardAPI: &downward-api
                            type: object
                            description: Fields of the pod as files.
                            properties:
                              items:
                                type: array
                                description: The files.
                                items:
                                  type: object
                                  required: [path, fieldRef]
                                  properties:
                                    path: { type: string, description: The relative path of the file. }
                                    fieldRef: *field-reference
                                    mode: *mode
                          projected:
                            type: object
                            required: [sources]
                            description: Several sources in one directory.
                            properties:
                              defaultMode: *mode
                              sources:
                                type: array
                                description: The sources.
                                items:
                                  type: object
                                  minProperties: 1
                                  maxProperties: 1
                                  properties:
                                    configMap: &projection
                                      type: object
                                      required: [name]
                                      description: The keys of an object in this namespace.
                                      properties:
                                        name: { type: string, description: The name of the object. }
                                        optional: { type: boolean, description: Whether it may be missing. }
                                        items: *key-paths
                                    secret: *projection
                                    downwardAPI: *downward-api
                                    serviceAccountToken:
                                      type: object
                                      required: [path]
                                      description: A token of the pod's ServiceAccount.
                                      properties:
                                        path: { type: string, description: The relative path of the file. }
                                        audience: { type: string, description: The service that the token is for. }
                                        expirationSeconds: { type: integer, minimum: 600, description: The lifetime of the token. }
                          csi:
                            type: object
                            required: [driver]
                            description: An inline volume of a CSI driver.
                            properties:
                              driver: { type: string, description: The name of the driver. }
                              readOnly: { type: boolean, description: Whether writes are refused. }
                              fsType: { type: string, description: The type of the file system. }
                              volumeAttributes: { type: object, additionalProperties: { type: string }, description: The driver's settings. }
                              nodePublishSecretRef:
                                type: object
                                description: A Secret for the driver.
                                properties:
                                  name: { type: string, description: The name of the Secret. }
                          persistentVolumeClaim:
                            type: object
                            required: [claimName]
                            description: A claim that all members share. Jobs do not mount it.
                            properties:
                              claimName: { type: string, maxLength: 253, description: The name of the claim. }
                              readOnly: { type: boolean, description: Whether writes are refused. }
                    volumeMounts:
                      type: array
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [mountPath]
                      description: Additional mounts of the member's container.
                      items:
                        type: object
                        required: [name, mountPath]
                        x-kubernetes-validations:
                          - rule: self.mountPath.matches('^(/[^/]+)+/?$') && !self.mountPath.matches('/[.][.]?(/|$)')
                            fieldPath: .mountPath
                            message: must be an absolute path below /, without //, . or ..
                          - rule: >-
                              !self.mountPath.matches('^/(data|etc/raftbase|backups|scratch|nodejs|app/member|dev/termination-log)(/|$)')
                              && !self.mountPath.matches('^/(app|etc|dev)/?$')
                            fieldPath: .mountPath
                            message: a mount here would hide files that members or Jobs need; choose another path
                        properties: &mount
                          name: { type: string, maxLength: 63, description: A volume of spec.pod.volumes. }
                          mountPath: { type: string, maxLength: 512, description: The path in the container. }
                          subPath: { type: string, description: The part of the volume to mount. }
                          subPathExpr: { type: string, description: The same with $(VARIABLES) expanded. }
                          readOnly: { type: boolean, description: Whether writes are refused. }
                    securityContext:
                      type: object
                      description: Fields that override those of the pod's security context.
                      properties:
                        runAsUser: &user { type: integer, minimum: 1, maximum: 2147483647, description: The user id. It cannot be root. }
                        runAsGroup: &group { type: integer, minimum: 0, maximum: 2147483647, description: A group id. }
                        runAsNonRoot: &non-root { type: boolean, enum: [true], description: It is always true. }
                        fsGroup: *group
                        fsGroupChangePolicy: { type: string, enum: [OnRootMismatch, Always], description: When volumes are given to fsGroup. }
                        supplementalGroups: { type: array, items: *group, description: Additional groups. }
                        seccompProfile: &profile
                          type: object
                          required: [type]
                          description: The profile that confines the processes.
                          properties:
                            type: { type: string, enum: [RuntimeDefault, Localhost], description: The kind of profile. }
                            localhostProfile: { type: string, description: The profile on the node. }
                        appArmorProfile: *profile
                        seLinuxOptions:
                          type: object
                          description: The SELinux context.
                          properties:
                            level: { type: string, description: The SELinux level. }
                    containerSecurityContext: &container-security
                      type: object
                      description: Fields that override those of the container's security context.
                      properties:
                        runAsUser: *user
                        runAsGroup: *group
                        runAsNonRoot: *non-root
                        readOnlyRootFilesystem: { type: boolean, description: The default is true. }
                        allowPrivilegeEscalation: { type: boolean, enum: [false], description: It is always false. }
                        privileged: { type: boolean, enum: [false], description: It is always false. }
                        seccompProfile: *profile
                        capabilities:
                          type: object
                          description: Linux capabilities.
                          properties:
                            add: { type: array, items: { type: string, enum: [NET_BIND_SERVICE] }, description: Those to add. }
                            drop: { type: array, items: { type: string, enum: [ALL] }, description: All are always dropped. }
                    initContainers:
                      type: array
                      maxItems: 8
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      description: Containers that run before the member starts.
                      items:
                        type: object
                        required: [name, image]
                        x-kubernetes-validations:
                          - &not-member
                            rule: self.name != 'member'
                            fieldPath: .name
                            message: the member's own container has this name; choose another one
                          - rule: >-
                              has(self.restartPolicy) || !(has(self.startupProbe) || has(self.readinessProbe)
                              || has(self.livenessProbe) || has(self.lifecycle))
                            message: probes and lifecycle of an init container need restartPolicy Always
                        properties: &container
                          name: { type: string, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', description: The name of the container. }
                          image: { type: string, minLength: 1, description: The image with its tag or digest. }
                          imagePullPolicy: { type: string, enum: [Always, IfNotPresent, Never], description: When the image is pulled. }
                          command: { type: array, items: { type: string }, description: The entry point. }
                          args: { type: array, items: { type: string }, description: The arguments. }
                          workingDir: { type: string, description: The working directory. }
                          restartPolicy: { type: string, enum: [Always], description: It makes an init container a native sidecar. }
                          env:
                            type: array
                            maxItems: 128
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys: [name]
                            description: The variables.
                            items: { type: object, required: [name], x-kubernetes-validations: [*one-value], properties: *variable }
                          envFrom: *env-from
                          volumeMounts:
                            type: array
                            maxItems: 32
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys: [mountPath]
                            description: The mounts.
                            items: { type: object, required: [name, mountPath], properties: *mount }
                          ports:
                            type: array
                            maxItems: 16
                            description: The ports that it listens on.
                            items:
                              type: object
                              required: [containerPort]
                              x-kubernetes-validations:
                                - rule: '!(self.containerPort in [2379, 2380, 2381, 8080])'
                                  fieldPath: .containerPort
                                  message: the member listens on 2379, 2380, 2381 and 8080; choose another port
                                - rule: "!has(self.name) || !(self.name in ['client', 'peer', 'metrics', 'api'])"
                                  fieldPath: .name
                                  message: the member's ports are called client, peer, metrics and api; choose another name
                              properties:
                                name: { type: string, maxLength: 15, description: The name of the port. }
                                containerPort: { type: integer, minimum: 1, maximum: 65535, description: The number of the port. }
                                protocol: { type: string, enum: [TCP, UDP, SCTP], description: The default is TCP. }
                          resources:
                            type: object
                            description: The resources.
                            properties:
                              requests: { type: object, maxProperties: 8, additionalProperties: *quantity, description: What the scheduler reserves. }
                              limits: { type: object, maxProperties: 8, additionalProperties: *quantity, description: What it may use at most. }
                          securityContext: *container-security
                          startupProbe: &probe
                            type: object
                            description: A check by the kubelet.
                            properties:
                              exec: &exec
                                type: object
                                required: [command]
                                description: Runs a command.
                                properties:
                                  command: { type: array, items: { type: string }, description: The command and its arguments. }
                              httpGet: &http-get
                                type: object
                                required: [port]
                                description: Sends an HTTP request to the pod.
                                properties:
                                  port: { x-kubernetes-int-or-string: true, description: The name or number of the port. }
                                  path: { type: string, minLength: 1, description: The path. }
                                  scheme: { type: string, enum: [HTTP, HTTPS], description: The default is HTTP. }
                              tcpSocket:
                                type: object
                                required: [port]
                                description: Opens a connection to the pod.
                                properties:
                                  port: { x-kubernetes-int-or-string: true, description: The name or number of the port. }
                              grpc:
                                type: object
                                required: [port]
                                description: Calls the gRPC health service.
                                properties:
                                  port: { type: integer, description: The number of the port. }
                                  service: { type: string, description: The service to ask about. }
                              initialDelaySeconds: { type: integer, minimum: 0, description: The time before the first check. }
                              periodSeconds: { type: integer, minimum: 1, description: The time between checks. }
                              timeoutSeconds: { type: integer, minimum: 1, description: The time that a check may take. }
                              successThreshold: { type: integer, minimum: 1, description: The checks in a row that must pass. }
                              failureThreshold: { type: integer, minimum: 1, description: The checks in a row that must fail. }
                          readinessProbe: *probe
                          livenessProbe: *probe
                          lifecycle:
                            type: object
                            description: Hooks after the start and before the stop.
                            properties:
                              postStart: &hook
                                type: object
                                description: The action of the hook.
                                properties:
                                  exec: *exec
                                  httpGet: *http-get
                                  sleep:
                                    type: object
                                    required: [seconds]
                                    description: Waits.
                                    properties:
                                      seconds: { type: integer, minimum: 1, maximum: 60, description: The time to wait. }
                              preStop: *hook
                    sidecars:
                      type: array
                      maxItems: 8
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      description: Containers that run beside the member and reach it on localhost.
                      items:
                        type: object
                        required: [name, image]
                        x-kubernetes-validations:
                          - *not-member
                          - rule: '!has(self.restartPolicy)'
                            fieldPath: .restartPolicy
                            message: a native sidecar belongs in spec.pod.initContainers; move it, or remove restartPolicy
                        properties: *container
                raft:
                  type: object
                  default: { heartbeatInterval: 100ms, electionTimeout: 1s, snapshotLogSize: 64Mi }
                  description: Timing and log of the consensus. The defaults suit one data center.
                  x-kubernetes-validations:
                    - rule: >-
                        !self.heartbeatInterval.matches('^0*[0-9]{1,9}(ms|s)$')
                        || !self.electionTimeout.matches('^0*[0-9]{1,9}(ms|s)$')
                        || duration(self.electionTimeout) >= duration(self.heartbeatInterval)
                        + duration(self.heartbeatInterval) + duration(self.heartbeatInterval)
                        + duration(self.heartbeatInterval) + duration(self.heartbeatInterval)
                      message: spec.raft.electionTimeout must be at least 5 times heartbeatInterval
                  properties:
                    heartbeatInterval:
                      type: string
                      maxLength: 16
                      default: 100ms
                      description: Time between heartbeats of the leader, 10ms to 10s, as whole ms or s.
                      x-kubernetes-validations:
                        - rule: >-
                            self.matches('^0*[0-9]{1,9}(ms|s)$')
                            && duration(self) >= duration('10ms') && duration(self) <= duration('10s')
                          message: spec.raft.heartbeatInterval must be 10ms to 10s, as whole ms or s
                    electionTimeout:
                      type: string
                      maxLength: 16
                      default: 1s
                      description: >-
                        Time without a leader before an election, at least 5 times heartbeatInterval, at most 50s, as
                        whole ms or s.
                      x-kubernetes-validations:
                        - rule: self.matches('^0*[0-9]{1,9}(ms|s)$') && duration(self) <= duration('50s')
                          message: spec.raft.electionTimeout must be at most 50s, as whole ms or s
                    snapshotLogSize:
                      x-kubernetes-int-or-string: true
                      default: 64Mi
                      description: Amount of log after which a member takes a snapshot, 64Ki to 64Gi.
                      x-kubernetes-validations:
                        - rule: >-
                            isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Ki')) >= 0
                            && quantity(string(self)).compareTo(quantity('64Gi')) <= 0
                          message: spec.raft.snapshotLogSize must be a quantity from 64Ki to 64Gi
                server:
                  type: object
                  description: >-
                    How much the members keep. A change reaches them in a file, within two minutes, and restarts none of
                    them.
                  properties:
                    quotaBackendBytes:
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      description: >-
                        Amount of keys, values and their history beyond which writes are refused, 1Mi to 64Gi and less
                        than the memory limit. The default is a quarter of what the limit leaves after 160Mi, at most
                        2Gi. A cluster that had a larger quota keeps it, up to half of the limit.
                      x-kubernetes-validations:
                        - rule: >-
                            isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0
                            && quantity(string(self)).compareTo(quantity('64Gi')) <= 0
                          message: spec.server.quotaBackendBytes must be a quantity from 1Mi to 64Gi
                    autoCompaction:
                      type: object
                      required: [mode, retention]
                      description: >-
                        Removes history by itself: what is older than retention cannot be read or watched from any more.
                        Absent, everything is kept, and a cluster that rewrites its keys refuses writes once its history
                        has filled the quota; kube-apiserver compacts what it keeps by itself.
                      x-kubernetes-validations:
                        - rule: >-
                            self.mode == 'Periodic' ? self.retention.matches('^([0-9]{1,6}[hms])+$')
                            && duration(self.retention) >= duration('1s') && duration(self.retention) <= duration('87600h')
                            : self.retention.matches('^[1-9][0-9]{0,15}$') && int(self.retention) <= 1000000000000000
                          message: >-
                            spec.server.autoCompaction.retention must be a time from 1s to 87600h, such as 1h30m, with mode
                            Periodic, or a number of revisions from 1 to 1000000000000000 with mode Revision
                      properties:
                        mode:
                          type: string
                          enum: [Periodic, Revision]
                          description: Whether retention is a time or a number of revisions.
                        retention:
                          type: string
                          minLength: 1
                          maxLength: 32
                          description: >-
                            How much history is kept: a time in h, m and s, such as 1h30m, or the number of newest
                            revisions.
                tls:
                  type: object
                  x-kubernetes-validations:
                    - rule: >-
                        !has(self.peer) || !has(self.client) || (self.peer.source == self.client.source
                        && has(self.peer.issuerRef) == has(self.client.issuerRef)
                        && (!has(self.peer.issuerRef) || (self.peer.issuerRef.name == self.client.issuerRef.name
                        && self.peer.issuerRef.kind == self.client.issuerRef.kind)))
                      message: peer and client have one authority, and so the same source
                  description: >-
                    Encryption with certificates on both sides. Absent: nothing is encrypted, and whoever reaches a port owns
                    the cluster.
                  properties:
                    client:
                      type: object
                      required: [source]
                      x-kubernetes-validations:
                        - rule: (self.source == 'Secret') == has(self.secretRef)
                          message: secretRef goes with source Secret, and only with it
                        - rule: (self.source == 'CertManager') == has(self.issuerRef)
                          message: issuerRef goes with source CertManager, and only with it
                      description: >-
                        Clients and the REST API, by https. Applications find a certificate, its key and whom to trust in the
                        Secret NAME-client-tls. Probes and metrics stay plain.
                      properties:
                        mode:
                          type: string
                          enum: [Server, Mutual]
                          default: Mutual
                          description: >-
                            Mutual: clients have to show a certificate of the cluster's authority, or of one in ca.crt of
                            secretRef. Server: members do, clients need none.
                        dnsNames:
                          type: array
                          maxItems: 32
                          x-kubernetes-list-type: set
                          description: Additional names in the server certificate, in lower case. A change restarts no member.
                          items:
                            type: string
                            maxLength: 253
                            pattern: '^([*][.])?[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                        ipAddresses:
                          type: array
                          maxItems: 32
                          x-kubernetes-list-type: set
                          description: Additional IP addresses in the server certificate.
                          items:
                            type: string
                            maxLength: 39
                            pattern: '^((0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){3}|[0-9a-fA-F]{0,4}(:[0-9a-fA-F]{0,4})+)$'
                            anyOf: [{ format: ipv4 }, { format: ipv6 }]
                        source:
                          type: string
                          enum: [SelfManaged, CertManager, Secret]
                          description: >-
                            Where certificates come from. SelfManaged: the operator makes an authority for this cluster, which
                            signs them. CertManager: cert-manager makes that authority, signed by issuerRef. Secret: it is taken
                            from secretRef, or the certificates themselves are. What changes there is taken anew. What the
                            operator signs is renewed at two thirds of its life. Nothing of it restarts a member.
                        issuerRef:
                          type: object
                          required: [name]
                          description: >-
                            With source CertManager, who signs the authority of this cluster. It has to be one that signs
                            authorities (isCA).
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Its name.
                            kind:
                              type: string
                              enum: [Issuer, ClusterIssuer]
                              default: Issuer
                              description: An Issuer of this namespace, or a ClusterIssuer.
                        secretRef:
                          type: object
                          required: [name]
                          description: With source Secret, the authority, or the certificate itself.
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: >-
                                A Secret in this namespace. With an authority in tls.crt and its key in tls.key, as cert-manager
                                makes one of a Certificate with isCA: the operator signs with it, and tls.peer names the same
                                Secret. With a certificate that servers show in tls.crt, its key in tls.key and who signs clients
                                in ca.crt: it is used as it is.
                        duration:
                          type: string
                          maxLength: 32
                          default: 2160h
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,5}h$')
                              message: duration must be a number of hours, such as 2160h
                          description: How long each certificate that the operator signs is good for, in hours.
                    peer:
                      type: object
                      required: [source]
                      x-kubernetes-validations:
                        - rule: (self.source == 'Secret') == has(self.secretRef)
                          message: secretRef goes with source Secret, and only with it
                        - rule: (self.source == 'CertManager') == has(self.issuerRef)
                          message: issuerRef goes with source CertManager, and only with it
                      description: >-
                        The members among each other, who all show a certificate. Decided when the cluster is made: it is part
                        of every peer URL.
                      properties:
                        source:
                          type: string
                          enum: [SelfManaged, CertManager, Secret]
                          description: >-
                            Where certificates come from. SelfManaged: the operator makes an authority for this cluster, which
                            signs them. CertManager: cert-manager makes that authority, signed by issuerRef. Secret: it is taken
                            from secretRef, or the certificates themselves are. What changes there is taken anew. What the
                            operator signs is renewed at two thirds of its life. Nothing of it restarts a member.
                        issuerRef:
                          type: object
                          required: [name]
                          description: >-
                            With source CertManager, who signs the authority of this cluster. It has to be one that signs
                            authorities (isCA).
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: Its name.
                            kind:
                              type: string
                              enum: [Issuer, ClusterIssuer]
                              default: Issuer
                              description: An Issuer of this namespace, or a ClusterIssuer.
                        secretRef:
                          type: object
                          required: [name]
                          description: With source Secret, the authority, or the certificate itself.
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                              description: >-
                                A Secret in this namespace. With an authority in tls.crt and its key in tls.key, as cert-manager
                                makes one of a Certificate with isCA: the operator signs with it, and tls.client names the same
                                Secret. With a certificate that all members show in tls.crt, its key in tls.key and who signs them
                                in ca.crt: it is used as it is.
                        duration:
                          type: string
                          maxLength: 32
                          default: 2160h
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,5}h$')
                              message: duration must be a number of hours, such as 2160h
                          description: How long each certificate that the operator signs is good for, in hours.
                auth:
                  type: object
                  x-kubernetes-validations:
                    - rule: '!self.enabled || has(self.rootCredentialsSecretRef)'
                      message: spec.auth.enabled needs rootCredentialsSecretRef, the Secret with the password of root
                  description: >-
                    Users, roles and permissions, as in etcd. Needs tls.client, and members of 0.2.0 or later. Nothing of it
                    restarts a member.
                  properties:
                    enabled:
                      type: boolean
                      default: false
                      description: >-
                        Whether every client needs a user. The operator makes the user root and one for itself, and turns auth
                        on. Set to false, or with auth removed, it turns auth off again; users and roles stay.
                    rootCredentialsSecretRef:
                      type: object
                      required: [name]
                      description: The password of the user root. When it changes there, the operator sets the new one.
                      properties:
                        name:
                          type: string
                          maxLength: 253
                          x-kubernetes-validations:
                            - rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                              message: >-
                                name must be that of a Secret in this namespace: lower-case letters, digits, dashes and dots
                          description: >-
                            A Secret in this namespace, with the password under the key password: one line of at most 72 bytes,
                            without a line end.
                services:
                  type: object
                  description: The Services clients use.
                  properties:
                    client:
                      type: object
                      description: The Service NAME-client, in front of every member that is ready.
                      properties:
                        type:
                          type: string
                          enum: [ClusterIP, NodePort, LoadBalancer]
                          default: ClusterIP
                          description: Type of the Service.
                        labels: &service-labels
                          type: object
                          maxProperties: 32
                          additionalProperties: { type: string, maxLength: 63 }
                          description: Additional labels of the Service.
                          x-kubernetes-validations:
                            - rule: >-
                                self.all(k, !k.startsWith('raftbase.io/') && !(k in ['app.kubernetes.io/name',
                                'app.kubernetes.io/instance', 'app.kubernetes.io/component', 'app.kubernetes.io/managed-by',
                                'app.kubernetes.io/part-of']))
                              message: the operator sets the labels of raftbase.io/ and the recommended ones of app.kubernetes.io/; remove them
                            - rule: >-
                                self.all(k,
                                k.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                && self[k].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))
                              message: a key or value is not a valid label; use letters, digits, dashes, dots and underscores
                        annotations:
                          type: object
                          maxProperties: 32
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          description: Annotations of the Service, for load balancers and the like.
                          x-kubernetes-validations:
                            - rule: self.all(k, !k.startsWith('raftbase.io/'))
                              message: annotations of raftbase.io/ are set by the operator
                    leader:
                      type: object
                      description: The Service NAME-leader, in front of the leader alone.
                      properties:
                        enabled:
                          type: boolean
                          default: false
                          description: >-
                            Whether there is one. It follows a failover within seconds; any member takes any request, so
                            that most clients do not need it.
                        labels: *service-labels
                    application:
                      type: object
                      description: The Service NAME-app, in front of spec.application.
                      properties:
                        labels: *service-labels
                    peer:
                      type: object
                      description: The headless Service NAME-peer, which gives each member its DNS name.
                      properties:
                        labels: *service-labels
                disruption:
                  type: object
                  default: { pdb: Managed, unhealthyPodEviction: IfHealthyBudget }
                  description: What drains of nodes may do to the members.
                  properties:
                    pdb:
                      type: string
                      enum: [Managed, None]
                      default: Managed
                      description: >-
                        Whether a PodDisruptionBudget keeps a quorum. A single member never has one: it would block
                        every drain and protect nothing.
                    unhealthyPodEviction:
                      type: string
                      enum: [IfHealthyBudget, AlwaysAllow]
                      default: IfHealthyBudget
                      description: >-
                        Whether members that are not ready may be evicted while the budget is broken. With AlwaysAllow a
                        drain during a loss of quorum may evict all of them.
                update:
                  type: object
                  default:
                    strategy: Rolling
                    minHealthySeconds: 10
                    progressDeadlineSeconds: 600
                    onFailure: Pause
                    backupBefore: IfConfigured
                  description: How members are disturbed on purpose.
                  properties:
                    strategy:
                      type: string
                      enum: [Rolling, OnDelete]
                      default: Rolling
                      description: >-
                        Whether the operator makes pods anew when their template has changed, one at a time and the
                        leader last, or each pod takes it when somebody deletes it.
                    onFailure:
                      type: string
                      enum: [Pause, Rollback]
                      default: Pause
                      description: >-
                        What happens when a member does not become ready with another version within
                        progressDeadlineSeconds. Pause leaves it for a look, and no other member is touched; Rollback
                        takes the version back. Other changes of the template always pause.
                    backupBefore:
                      type: string
                      enum: [Never, IfConfigured, Required]
                      default: IfConfigured
                      description: >-
                        Whether another version waits until a backup to spec.backup has completed. IfConfigured does where
                        spec.backup is set; Required also refuses a spec without it.
                    minHealthySeconds:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 3600
                      default: 10
                      description: >-
                        How long all other members have to have been healthy before the next one is disturbed.
                    progressDeadlineSeconds:
                      type: integer
                      format: int32
                      minimum: 60
                      maximum: 86400
                      default: 600
                      description: >-
                        How long one step of an operation may take before it is said to be stalled; a new member that
                        has not caught up by then is removed and added anew. All members have to have been healthy
                        with another version for as long before there is no way back from it.
                monitoring:
                  type: object
                  description: >-
                    Objects for the Prometheus operator, made for this cluster where its kinds exist and the operator may
                    use them (the chart's rbac.monitoring); the condition MonitoringReady says how far that is. The chart
                    can do the same for all clusters at once.
                  properties:
                    podMonitor:
                      type: object
                      description: A PodMonitor of the cluster's name, for the metrics of its members.
                      properties: &monitor
                        enabled:
                          type: boolean
                          default: false
                          description: Whether there shall be one. One of somebody else is left alone.
                        labels:
                          type: object
                          maxProperties: 32
                          additionalProperties:
                            type: string
                            maxLength: 63
                          x-kubernetes-validations:
                            - rule: >-
                                self.all(k, !k.startsWith('raftbase.io/') && !k.startsWith('app.kubernetes.io/'))
                              message: >-
                                spec.monitoring labels must not contain keys of raftbase.io/ or app.kubernetes.io/: the
                                operator sets those
                            - rule: >-
                                self.all(k,
                                k.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                && self[k].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))
                              message: spec.monitoring labels have a key or a value that is no label
                          description: What a Prometheus selects by.
                    prometheusRule:
                      type: object
                      description: >-
                        A PrometheusRule of the cluster's name with the alerts of docs/alerts.md that are about a cluster.
                      properties: *monitor
                selfHeal:
                  type: object
                  default: { mode: Automatic, unreachableSeconds: 600, maxReplacementsPerHour: 1 }
                  description: What the operator does about a member that has lost its data.
                  properties:
                    mode:
                      type: string
                      enum: [Automatic, Manual]
                      default: Automatic
                      description: >-
                        Whether such a member is replaced without being asked. With Manual each replacement is approved
                        by the annotation raftbase.io/replace; the event ReplacementDeferred says its value.
                    unreachableSeconds:
                      type: integer
                      format: int32
                      minimum: 60
                      maximum: 86400
                      default: 600
                      description: >-
                        How long a node has to have been not ready before it is called dead, and how long a node has to
                        have been gone before a volume that can be used nowhere else counts as lost. Only where the
                        operator may read nodes (the chart's rbac.nodes).
                    maxReplacementsPerHour:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 100
                      default: 1
                      description: >-
                        Replacements the operator may begin within an hour; beyond it each one is approved, as with
                        Manual.
                backup:
                  type: object
                  description: Where backups of this cluster go that name no location, the one before an upgrade, and its archive.
                  x-kubernetes-validations: &one-location
                    - rule: has(self.s3) != has(self.pvc)
                      message: a location has exactly one of s3 and pvc
                  properties:
                    s3: &s3
                      type: object
                      description: A bucket of Amazon S3, or of a server that speaks its API.
                      required: [bucket]
                      x-kubernetes-validations:
                        - rule: has(self.credentialsSecretRef) != (has(self.workloadIdentity) && self.workloadIdentity)
                          message: give either credentialsSecretRef, or set workloadIdentity to true
                        - rule: "!has(self.kmsKeyId) || (has(self.encryption) && self.encryption == 'KMS')"
                          message: kmsKeyId goes with encryption KMS; set that, or remove the key
                        - rule: "!has(self.caSecretRef) || !has(self.endpoint) || self.endpoint.startsWith('https://')"
                          message: caSecretRef goes with an https endpoint; change the endpoint, or remove it
                      properties:
                        bucket:
                          type: string
                          maxLength: 255
                          description: It must exist.
                          x-kubernetes-validations:
                            - rule: self.matches('^[A-Za-z0-9][-A-Za-z0-9._]*$')
                              message: bucket is the name alone, without s3:// and without a slash; put folders into prefix
                        prefix:
                          type: string
                          maxLength: 512
                          description: Folders before the name of every object.
                          x-kubernetes-validations:
                            - rule: "self.matches('^[-A-Za-z0-9._=/]*$') && !self.matches('(^|/)[.][.]?(/|$)')"
                              message: prefix is folders of letters, digits and -._= with slashes between them, none of them . or ..
                        endpoint:
                          type: string
                          maxLength: 512
                          description: The URL of the server. Without it, Amazon S3.
                          x-kubernetes-validations:
                            - rule: "self.matches('^https?://[^/@?#$ ]+(/[^@?#$ ]*)?$') && isURL(self)"
                              message: endpoint is a URL like https://s3.example.org:9000, without user, password or query
                        region:
                          type: string
                          maxLength: 64
                          pattern: '^[A-Za-z0-9][-A-Za-z0-9_]*$'
                          description: Without it, us-east-1.
                        forcePathStyle:
                          type: boolean
                          description: Whether the bucket is in the path, not in the host name. Without it, true where an endpoint is given.
                        credentialsSecretRef:
                          type: object
                          description: A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_SESSION_TOKEN.
                          required: [name]
                          properties:
                            name:
                              type: string
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'
                              description: Name of the Secret.
                        workloadIdentity:
                          type: boolean
                          description: Whether Jobs get their credentials with a token of the RaftCluster's ServiceAccount.
                        caSecretRef:
                          type: object
                          description: A Secret with the authorities that sign the endpoint's certificate, under key or else ca.crt.
                          required: [name]
                          properties:
                            name:
                              type: string
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'
                              description: Name of the Secret.
                            key:
                              type: string
                              maxLength: 253
                              pattern: '^[-._a-zA-Z0-9]+$'
                              description: Of the authorities in the Secret.
                        encryption:
                          type: string
                          enum: [Auto, AES256, KMS, None]
                          description: On the server. Without it, Auto; that is the bucket's default, else AES256 where the server offers it.
                        kmsKeyId:
                          type: string
                          maxLength: 2048
                          pattern: '^[A-Za-z0-9][-A-Za-z0-9:/_.]*$'
                          description: The key of encryption KMS. Without it, the bucket's.
                    pvc: &pvc
                      type: object
                      description: A PersistentVolumeClaim of this namespace that no member uses.
                      required: [claimName]
                      properties:
                        claimName:
                          type: string
                          maxLength: 253
                          pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'
                          description: Name of the claim.
                        subPath:
                          type: string
                          maxLength: 512
                          description: A folder of the volume.
                          x-kubernetes-validations:
                            - rule: "self.matches('^[-A-Za-z0-9._=/]*$') && !self.matches('(^|/)[.][.]?(/|$)')"
                              message: subPath is folders of letters, digits and -._= with slashes between them, none of them . or ..
                    archive:
                      type: object
                      description: >-
                        Archives every change to this location, so that any second can be restored. An empty object turns it on.
                        It needs feature level 2, and restarts no member.
                      properties:
                        retention:
                          type: string
                          maxLength: 16
                          description: How far back the archive reaches. Without it, 7d.
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,3}[mhd]$')
                              message: retention is a whole number from 1 to 9999 followed by m, h or d, such as 36h or 7d
                        encryptionKeySecretRef: &archive-key
                          type: object
                          description: A Secret with the keys of the archive. The first encrypts, and all decrypt.
                          required: [name]
                          properties:
                            name:
                              type: string
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'
                              description: Name of the Secret.
                            key:
                              type: string
                              maxLength: 253
                              pattern: '^[-._a-zA-Z0-9]+$'
                              description: The entry of the Secret. Without it, key.
                        resources:
                          type: object
                          description: >-
                            Resources of the archiver's container. Without them, it requests 50m of CPU and 128Mi, and may use a
                            member's memory and 256Mi more, which an undo from the archive needs.
                          x-kubernetes-validations:
                            - *requests-within-limits
                          properties:
                            requests:
                              type: object
                              maxProperties: 8
                              description: What the scheduler reserves.
                              additionalProperties: *quantity
                            limits:
                              type: object
                              maxProperties: 8
                              description: What the archiver may use at most.
                              additionalProperties: *quantity
                bootstrap:
                  type: object
                  description: >-
                    What the cluster begins with, instead of nothing. It is read once: it can be corrected until the first start is
                    decided, and removed when the cluster has formed.
                  x-kubernetes-validations:
                    - rule: has(self.restore) != has(self.adopt)
                      message: spec.bootstrap has exactly one of restore and adopt
                  properties:
                    restore:
                      type: object
                      description: >-
                        A backup, or a snapshot of a raftbase cluster, that this one begins with under a new identity. The file is
                        checked before anything is made. Needs version 0.2.0 or later.
                      x-kubernetes-validations:
                        - rule: '[has(self.backupRef), has(self.location), has(self.url)].exists_one(given, given)'
                          message: spec.bootstrap.restore has exactly one of backupRef, location and url
                        - rule: has(self.location) == has(self.object)
                          message: spec.bootstrap.restore.object names the file in location; give both or neither
                        - rule: '!has(self.pointInTime) || (has(self.location) && !has(self.sha256))'
                          message: spec.bootstrap.restore.pointInTime needs location and the archive's folder as object, and takes no sha256
                      properties:
                        backupRef:
                          type: object
                          required: [name]
                          description: A RaftBackup of this namespace.
                          properties:
                            name:
                              type: string
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'
                              description: Its name.
                        location:
                          type: object
                          description: The bucket or the volume that has the file.
                          x-kubernetes-validations: *one-location
                          properties:
                            s3: *s3
                            pvc: *pvc
                        object:
                          type: string
                          maxLength: 1024
                          description: The file, or the folder of an archive, below the prefix or the subPath of location.
                          x-kubernetes-validations:
                            - rule: self.matches('^[^/$][^$]*$') && !self.matches('(^|/)[.][.]?(/|$)') && !self.contains('://')
                              message: >-
                                spec.bootstrap.restore.object is a path inside the location, such as prod/demo.snap: no URL, no
                                slash at its beginning, no .. and no $
                        pointInTime:
                          type: object
                          required: [to]
                          description: Restores from the archive in the folder that object names, such as NAMESPACE/CLUSTER/archive.
                          properties:
                            to:
                              x-kubernetes-int-or-string: true
                              maxLength: 40
                              description: A time in RFC 3339, a revision, or latest.
                              x-kubernetes-validations:
                                - rule: >-
                                    type(self) == int ? self > 0 : self.matches('^(latest|[1-9][0-9]{0,14}|[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?(Z|[+-][0-9]{2}:[0-9]{2}))$')
                                  message: must be a time with its zone such as 2027-01-31T14:05:00Z, a revision, or latest
                            timeline:
                              type: string
                              maxLength: 64
                              description: It is needed where several timelines have the point.
                              x-kubernetes-validations:
                                - rule: self.matches('^[0-9a-f]{16}-[1-9][0-9]*$')
                                  message: must be a timeline as status.archive.timeline shows it, such as 0123456789abcdef-1
                            encryptionKeySecretRef: *archive-key
                        url:
                          type: string
                          maxLength: 4096
                          description: Where the file can be fetched. Whoever may read this RaftCluster can read the URL.
                          x-kubernetes-validations:
                            - rule: self.matches('^https?://[^ ]+$') && isURL(self)
                              message: spec.bootstrap.restore.url must begin with https:// or http://; for a bucket, use location
                        sha256:
                          type: string
                          maxLength: 128
                          description: The checksum that the file must have.
                          x-kubernetes-validations:
                            - rule: self.matches('^[0-9a-fA-F]{64}$')
                              message: spec.bootstrap.restore.sha256 must be the 64 hex digits that sha256sum prints, without the file name
                    adopt:
                      type: object
                      description: Goes on with the volumes that a deleted RaftCluster of this name has kept. It never begins empty.
                      properties:
                        clusterId:
                          type: string
                          maxLength: 64
                          description: The status.clusterId of the deleted one. With it, volumes of any other cluster are not started.
                          x-kubernetes-validations:
                            - rule: self.matches('^[0-9a-f]{16}$')
                              message: spec.bootstrap.adopt.clusterId must be 16 lower-case hex digits, as status.clusterId had them
                recovery:
                  type: object
                  required: [requestId, acceptDataLoss]
                  description: >-
                    Makes a new cluster of one survivor when the majority is lost for good. The volumes of all other members are
                    deleted. A request is judged once, when the operator first sees it; status.recovery says what came of it.
                  x-kubernetes-validations:
                    - rule: self == oldSelf || self.requestId != oldSelf.requestId
                      message: a changed spec.recovery needs a new requestId
                  properties:
                    requestId:
                      type: string
                      minLength: 1
                      maxLength: 64
                      description: Any text that no earlier request had.
                    acceptDataLoss:
                      type: boolean
                      description: Must be true. What the survivor does not have is lost, also where it was acknowledged.
                      x-kubernetes-validations:
                        - rule: self
                          message: >-
                            spec.recovery.acceptDataLoss must be true, since what the survivor does not have is lost; remove
                            spec.recovery if that is not acceptable
                    survivor:
                      type: string
                      minLength: 1
                      maxLength: 63
                      description: The name of a member. Without it, or with auto, the first of status.survivors.
            status:
              type: object
              description: >-
                What the operator observed. Never an input of what it does, but for bootstrap, clusterId, operation,
                replacements, hibernatedReplicas, restore, recovery, assignedIds and the renderer revisions.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec this status speaks of.
                phase:
                  type: string
                  enum:
                    - Pending
                    - Bootstrapping
                    - Restoring
                    - Healthy
                    - Scaling
                    - Updating
                    - Healing
                    - Degraded
                    - NoQuorum
                    - Recovering
                    - Hibernated
                    - Paused
                    - Deleting
                    - Failed
                  description: The state in one word, derived from the conditions.
                problem:
                  type: string
                  maxLength: 64
                  description: >-
                    The reason of what needs attention, which the conditions explain; absent when nothing does.
                checkedAt:
                  type: string
                  format: date-time
                  description: >-
                    When the operator last confirmed all of this. It does so every minute, whether or not anything has
                    changed.
                ready:
                  type: string
                  maxLength: 16
                  description: Voters that are ready and voters that are wanted, as in 3/3.
                replicas:
                  type: integer
                  format: int32
                  description: Pods there are.
                readyReplicas:
                  type: integer
                  format: int32
                  description: Voters that are ready.
                updatedReplicas:
                  type: integer
                  format: int32
                  description: Pods that run the current template.
                votingMembers:
                  type: integer
                  format: int32
                  description: Voters of the committed configuration.
                selector:
                  type: string
                  maxLength: 512
                  description: Label selector of the members' pods.
                version:
                  type: string
                  maxLength: 64
                  description: The version every member that answers runs; all of them, if they differ.
                rollbackVersion:
                  type: string
                  maxLength: 64
                  description: >-
                    The version that ran before the last change of it, which spec.version may go back to; gone once the
                    new one has proved itself.
                failedVersion:
                  type: string
                  maxLength: 64
                  description: spec.version, when its rollout failed and was taken back.
                assignedIds:
                  type: string
                  maxLength: 32
                  description: USER:GROUP from the ranges that OpenShift has assigned to the namespace. Pods run with them by default.
                application:
                  type: object
                  description: The state of spec.application.
                  properties:
                    proven:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-map-type: atomic
                      description: The spec.version and spec.application that last proved themselves. A rollback returns to them.
                    failed:
                      type: object
                      description: The rollout that the operator has rolled back.
                      properties:
                        image:
                          type: string
                          maxLength: 512
                          description: The image that failed.
                        template:
                          type: string
                          maxLength: 64
                          description: The fingerprint of its pod template. Any other template gets a new attempt.
                        message:
                          type: string
                          maxLength: 1024
                          description: What the rollout waited for when its deadline passed.
                    divergence:
                      type: object
                      description: A machine has diverged during the rollout, which therefore cannot go on or be proven.
                      properties:
                        revision:
                          type: string
                          maxLength: 253
                          description: The revision of the StatefulSet's template. Another template gets a new attempt.
                        message:
                          type: string
                          maxLength: 1024
                          description: The pod and its error.
                    machines:
                      type: array
                      maxItems: 100
                      description: The state machines that all instances have open.
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 256
                            description: The name of the machine.
                          activeVersion:
                            type: integer
                            format: int64
                            description: The rules that are in force.
                          knownVersion:
                            type: integer
                            format: int64
                            description: The newest rules that all instances know. They are activated once the rollout is proven.
                rendererRevision:
                  type: integer
                  format: int32
                  description: >-
                    By which revision of the operator's rules the pods are made. A newer one comes with a change that makes
                    them anew, or is approved (annotation raftbase.io/restamp).
                rollbackRendererRevision:
                  type: integer
                  format: int32
                  description: By which revision the pods of rollbackVersion were made, where it is another one.
                clusterId:
                  type: string
                  maxLength: 64
                  description: Identity of the cluster, recorded when it has formed. Only a recovery changes it.
                membershipEpoch:
                  type: integer
                  format: int64
                  description: Membership changes the cluster has applied.
                bootstrap:
                  type: object
                  description: What the first start was decided to be, before anything of it existed.
                  properties:
                    replicas:
                      type: integer
                      format: int32
                      description: Members of the first configuration.
                    token:
                      type: string
                      maxLength: 128
                      description: Tells this cluster's volumes from those of any other.
                    startedAt:
                      type: string
                      format: date-time
                      description: When it was decided.
                    completedAt:
                      type: string
                      format: date-time
                      description: When the cluster had formed.
                leader:
                  type: object
                  description: The leader, as a majority of the voters confirms it; absent while there is none.
                  properties:
                    name:
                      type: string
                      maxLength: 63
                      description: Its pod.
                    raftId:
                      type: string
                      maxLength: 16
                      description: Its identity in Raft.
                    term:
                      type: integer
                      format: int64
                      description: Its term.
                    since:
                      type: string
                      format: date-time
                      description: When the operator first saw it lead in this term.
                operation:
                  type: object
                  description: What the operator is carrying out; absent when nothing is.
                  required: [type]
                  properties:
                    type:
                      type: string
                      enum:
                        [Bootstrap, Restore, Delete, ScaleUp, ScaleDown, Replace, Rollout, ResizeStorage, Hibernate, Wake, Recover]
                      description: Which.
                    step:
                      type: string
                      maxLength: 64
                      description: Where it is.
                    member:
                      type: string
                      maxLength: 63
                      description: The member that the step is about.
                    fromReplicas:
                      type: integer
                      format: int32
                      description: Members there were at its beginning.
                    toReplicas:
                      type: integer
                      format: int32
                      description: Members there shall be at its end.
                    startedAt:
                      type: string
                      format: date-time
                      description: When it began.
                    stepStartedAt:
                      type: string
                      format: date-time
                      description: When its step began.
                    volume:
                      type: string
                      maxLength: 64
                      description: The uid of the volume claim that the lost member had.
                    version:
                      type: string
                      maxLength: 64
                      description: The version that the StatefulSet names, while that is made anew.
                    message:
                      type: string
                      maxLength: 1024
                      description: What it waits for.
                hibernatedReplicas:
                  type: integer
                  format: int32
                  description: The members that come back, from the beginning of a hibernation until the cluster has woken.
                volumeSize:
                  type: string
                  maxLength: 32
                  description: Size of the smallest volume that a member has.
                restore:
                  type: object
                  description: How far spec.bootstrap.restore is.
                  properties:
                    phase:
                      type: string
                      enum: [Checking, Restoring, Starting, Growing, Completed, Failed]
                      description: Failed is tried again by itself.
                    message:
                      type: string
                      maxLength: 1024
                      description: The same in a sentence.
                    startedAt:
                      type: string
                      format: date-time
                      description: When it began.
                    completedAt:
                      type: string
                      format: date-time
                      description: When every member had the data.
                    source:
                      type: string
                      maxLength: 1024
                      description: The file, once it has passed its check.
                    sha256:
                      type: string
                      maxLength: 64
                      description: Its checksum.
                    sizeBytes:
                      type: integer
                      format: int64
                      description: Its size.
                    revision:
                      type: integer
                      format: int64
                      description: The revision that it holds.
                survivors:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: atomic
                  description: While no majority answers, the members that have data; the one with most of the log first.
                  items:
                    type: object
                    required: [name, term, index]
                    properties:
                      name:
                        type: string
                        maxLength: 63
                        description: The member.
                      term:
                        type: integer
                        format: int64
                        description: Term of the last entry of its log.
                      index:
                        type: integer
                        format: int64
                        description: Index of that entry.
                      applied:
                        type: integer
                        format: int64
                        description: Index of the last entry that it has applied.
                      lastServedAt:
                        type: string
                        format: date-time
                        description: When it last knew a leader. It has nothing that was written later.
                recovery:
                  type: object
                  description: What became of the newest spec.recovery.
                  properties:
                    requestId:
                      type: string
                      maxLength: 64
                      description: Which request.
                    phase:
                      type: string
                      enum: [Refused, Cancelled, Fencing, Rewriting, Growing, Completed]
                      description: From Rewriting on it cannot be taken back.
                    message:
                      type: string
                      maxLength: 1024
                      description: The same in a sentence.
                    startedAt:
                      type: string
                      format: date-time
                      description: When the request was judged.
                    completedAt:
                      type: string
                      format: date-time
                      description: When it had ended.
                    survivor:
                      type: string
                      maxLength: 63
                      description: The member that the new cluster is made of.
                    incarnation:
                      type: integer
                      format: int64
                      description: Of the survivor.
                    term:
                      type: integer
                      format: int64
                      description: Term of the last entry of its log.
                    index:
                      type: integer
                      format: int64
                      description: Index of that entry.
                    previousClusterId:
                      type: string
                      maxLength: 64
                      description: Of the cluster that lost its majority.
                    earlierRequestIds:
                      type: array
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      description: Other requests that were judged, and are not again.
                      items:
                        type: string
                        maxLength: 64
                archive:
                  type: object
                  description: What spec.backup.archive has stored. It is refreshed about twice a minute.
                  properties:
                    url:
                      type: string
                      description: Where the archive is.
                    undoFlags:
                      type: string
                      description: With these flags, raftbase undo reads the archive in the archiver's pod.
                    observedAt:
                      type: string
                      format: date-time
                      description: When the archiver's report was taken over.
                    timeline:
                      type: string
                      description: The timeline that this cluster writes.
                    earliest:
                      type: object
                      description: The oldest point of the timeline that can be restored.
                      properties: &archive-point
                        revision:
                          type: integer
                          format: int64
                          description: The revision of the store.
                        time:
                          type: string
                          description: The cluster's time, in RFC 3339.
                    window:
                      type: object
                      description: The newest span in which every point can be restored.
                      properties: &archive-span
                        from:
                          type: object
                          description: Where it begins.
                          properties: *archive-point
                        to:
                          type: object
                          description: Where it ends.
                          properties: *archive-point
                    lastGap:
                      type: object
                      description: The newest span that cannot be restored.
                      properties: *archive-span
                    gapCount:
                      type: integer
                      format: int64
                      description: How many spans after earliest cannot be restored.
                    lagSeconds:
                      type: integer
                      format: int64
                      description: How far the archive was behind the cluster.
                    clockSkewSeconds:
                      type: integer
                      format: int64
                      description: The cluster's time minus the archiver's.
                    sizeBytes:
                      type: integer
                      format: int64
                      description: The size of the timeline.
                lastBackup:
                  type: object
                  description: The newest good backup of this cluster.
                  properties:
                    name:
                      type: string
                      description: Its RaftBackup.
                    completionTime:
                      type: string
                      format: date-time
                      description: When it completed.
                    revision:
                      type: integer
                      format: int64
                      description: The revision that it holds.
                    sizeBytes:
                      type: integer
                      format: int64
                      description: Its size.
                    verified:
                      type: boolean
                      description: Whether it was read back and restored.
                    url:
                      type: string
                      description: Where its file is.
                replacements:
                  type: array
                  maxItems: 128
                  x-kubernetes-list-type: atomic
                  description: Replacements begun within the last hour.
                  items:
                    type: object
                    required: [member, startedAt, reason]
                    properties:
                      member:
                        type: string
                        maxLength: 63
                        description: The member that was replaced.
                      startedAt:
                        type: string
                        format: date-time
                        description: When it began.
                      reason:
                        type: string
                        maxLength: 64
                        description: What was wrong with it.
                members:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  description: Each member as it was last observed.
                  items:
                    type: object
                    required: [name]
                    properties:
                      name:
                        type: string
                        maxLength: 63
                        description: Its name, which is its pod's.
                      raftId:
                        type: string
                        maxLength: 16
                        description: Its identity in Raft, never reused.
                      incarnation:
                        type: integer
                        format: int64
                        description: How often it was started on a blank volume.
                      role:
                        type: string
                        enum: [Leader, Follower, Candidate, Learner, Joining, Parked, Removed, Stopped, Unknown]
                        description: What it is in Raft; Unknown while it does not answer, Stopped while the cluster hibernates.
                      healthy:
                        type: boolean
                        description: Whether it answers and serves.
                      version:
                        type: string
                        maxLength: 64
                        description: Its version.
                      lagEntries:
                        type: integer
                        format: int64
                        description: >-
                          Log entries it is behind what is committed, rounded down to a power of ten; 0 for up to date.
                      configEpoch:
                        type: integer
                        format: int64
                        description: Number of the newest configuration file (ConfigMap NAME-config) that it has taken over.
                      node:
                        type: string
                        maxLength: 253
                        description: The Kubernetes node it runs on.
                      reason:
                        type: string
                        maxLength: 64
                        description: Why it is not healthy.
                      message:
                        type: string
                        maxLength: 1024
                        description: The same in a sentence.
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When healthy changed last.
                endpoints:
                  type: array
                  maxItems: 16
                  description: Client URL of each member, for clients that choose one themselves.
                  items:
                    type: string
                    maxLength: 512
                connection:
                  type: object
                  description: How applications in the Kubernetes cluster connect.
                  properties:
                    client:
                      type: string
                      maxLength: 512
                      description: URL of the client Service for etcd clients.
                    api:
                      type: string
                      maxLength: 512
                      description: URL of the REST API on the client Service.
                certificates:
                  type: array
                  maxItems: 8
                  x-kubernetes-list-type: atomic
                  description: The certificates that are kept good, and from when to when each is.
                  items:
                    type: object
                    required: [role, notBefore, notAfter]
                    properties:
                      role:
                        type: string
                        enum: [peer, server, client, operator, authority]
                        description: Who shows it; or authority, which signs the others.
                      notBefore:
                        type: string
                        format: date-time
                        description: From when on it is good.
                      notAfter:
                        type: string
                        format: date-time
                        description: Until when it is good.
                conditions:
                  type: array
                  maxItems: 24
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: What a program waits on; docs/operator.md explains each type and reason.
                  items:
                    type: object
                    required: [type, status, lastTransitionTime, reason, message]
                    properties:
                      type:
                        type: string
                        maxLength: 316
                        description: Which condition.
                      status:
                        type: string
                        enum: ["True", "False", Unknown]
                        description: Whether it holds.
                      observedGeneration:
                        type: integer
                        format: int64
                        description: Generation of the spec it speaks of.
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When status changed last.
                      reason:
                        type: string
                        minLength: 1
                        maxLength: 1024
                        description: Why, in one word.
                      message:
                        type: string
                        maxLength: 32768
                        description: Why, in a sentence.
