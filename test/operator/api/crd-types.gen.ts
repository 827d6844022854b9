// Written by `make generate` from crds/.

export type RaftCluster = {
  apiVersion?: string
  kind?: string
  metadata?: unknown
  spec: {
    replicas: number
    version: string
    application?: {
      image: string
      command?: Array<string>
      args?: Array<string>
      ports?: Array<{
        name: string
        port: number
      }>
      readinessCheck?: {
        port: number
        path?: string
      }
      clients?: {
        replicas?: number
        resources?: {
          requests?: Record<string, string | number>
          limits?: Record<string, string | number>
        }
      }
      plainVoters?: boolean
    }
    paused: boolean
    deletionProtection: boolean
    clusterDomain?: string
    image?: {
      repository?: string
      digests?: Record<string, string>
      pullPolicy?: 'Always' | 'IfNotPresent' | 'Never'
      pullSecrets?: Array<{
        name: string
      }>
    }
    storage: {
      size: string | number
      storageClassName?: string
      whenDeleted: 'Retain' | 'Delete'
      whenScaled: 'Retain' | 'Delete'
    }
    resources?: {
      requests?: Record<string, string | number>
      limits?: Record<string, string | number>
    }
    scheduling: {
      antiAffinity: 'Required' | 'Preferred' | 'None'
      topologySpreadConstraints?: Array<{
        maxSkew: number
        topologyKey: string
        whenUnsatisfiable: 'DoNotSchedule' | 'ScheduleAnyway'
        minDomains?: number
        nodeAffinityPolicy?: 'Honor' | 'Ignore'
        nodeTaintsPolicy?: 'Honor' | 'Ignore'
      }>
      affinity?: unknown
      nodeSelector?: Record<string, string>
      tolerations?: Array<{
        key?: string
        operator?: 'Exists' | 'Equal'
        value?: string
        effect?: 'NoSchedule' | 'PreferNoSchedule' | 'NoExecute'
        tolerationSeconds?: number
      }>
      priorityClassName?: string
    }
    podMetadata?: {
      labels?: Record<string, string>
      annotations?: Record<string, string>
    }
    serviceAccount?: {
      name?: string
      annotations?: Record<string, string>
      automountToken?: boolean
    }
    pod?: {
      env?: Array<{
        name: string
        value?: string
        valueFrom?: {
          configMapKeyRef?: {
            name: string
            key: string
            optional?: boolean
          }
          secretKeyRef?: {
            name: string
            key: string
            optional?: boolean
          }
          fieldRef?: {
            apiVersion?: 'v1'
            fieldPath: string
          }
          resourceFieldRef?: {
            resource: string
            divisor?: string | number
          }
        }
      }>
      envFrom?: Array<{
        prefix?: string
        configMapRef?: {
          name: string
          optional?: boolean
        }
        secretRef?: {
          name: string
          optional?: boolean
        }
      }>
      volumes?: Array<{
        name: string
        emptyDir?: {
          medium?: string
          sizeLimit?: string | number
        }
        configMap?: {
          name: string
          optional?: boolean
          defaultMode?: number
          items?: Array<{
            key: string
            path: string
            mode?: number
          }>
        }
        secret?: {
          secretName: string
          optional?: boolean
          defaultMode?: number
          items?: Array<{
            key: string
            path: string
            mode?: number
          }>
        }
        downwardAPI?: {
          items?: Array<{
            path: string
            fieldRef: {
              apiVersion?: 'v1'
              fieldPath: string
            }
            mode?: number
          }>
        }
        projected?: {
          defaultMode?: number
          sources: Array<{
            configMap?: {
              name: string
              optional?: boolean
              items?: Array<{
                key: string
                path: string
                mode?: number
              }>
            }
            secret?: {
              name: string
              optional?: boolean
              items?: Array<{
                key: string
                path: string
                mode?: number
              }>
            }
            downwardAPI?: {
              items?: Array<{
                path: string
                fieldRef: {
                  apiVersion?: 'v1'
                  fieldPath: string
                }
                mode?: number
              }>
            }
            serviceAccountToken?: {
              path: string
              audience?: string
              expirationSeconds?: number
            }
          }>
        }
        csi?: {
          driver: string
          readOnly?: boolean
          fsType?: string
          volumeAttributes?: Record<string, string>
          nodePublishSecretRef?: {
            name?: string
          }
        }
        persistentVolumeClaim?: {
          claimName: string
          readOnly?: boolean
        }
      }>
      volumeMounts?: Array<{
        name: string
        mountPath: string
        subPath?: string
        subPathExpr?: string
        readOnly?: boolean
      }>
      securityContext?: {
        runAsUser?: number
        runAsGroup?: number
        runAsNonRoot?: boolean
        fsGroup?: number
        fsGroupChangePolicy?: 'OnRootMismatch' | 'Always'
        supplementalGroups?: Array<number>
        seccompProfile?: {
          type: 'RuntimeDefault' | 'Localhost'
          localhostProfile?: string
        }
        appArmorProfile?: {
          type: 'RuntimeDefault' | 'Localhost'
          localhostProfile?: string
        }
        seLinuxOptions?: {
          level?: string
        }
      }
      containerSecurityContext?: {
        runAsUser?: number
        runAsGroup?: number
        runAsNonRoot?: boolean
        readOnlyRootFilesystem?: boolean
        allowPrivilegeEscalation?: boolean
        privileged?: boolean
        seccompProfile?: {
          type: 'RuntimeDefault' | 'Localhost'
          localhostProfile?: string
        }
        capabilities?: {
          add?: Array<'NET_BIND_SERVICE'>
          drop?: Array<'ALL'>
        }
      }
      initContainers?: Array<{
        name: string
        image: string
        imagePullPolicy?: 'Always' | 'IfNotPresent' | 'Never'
        command?: Array<string>
        args?: Array<string>
        workingDir?: string
        restartPolicy?: 'Always'
        env?: Array<{
          name: string
          value?: string
          valueFrom?: {
            configMapKeyRef?: {
              name: string
              key: string
              optional?: boolean
            }
            secretKeyRef?: {
              name: string
              key: string
              optional?: boolean
            }
            fieldRef?: {
              apiVersion?: 'v1'
              fieldPath: string
            }
            resourceFieldRef?: {
              resource: string
              divisor?: string | number
            }
          }
        }>
        envFrom?: Array<{
          prefix?: string
          configMapRef?: {
            name: string
            optional?: boolean
          }
          secretRef?: {
            name: string
            optional?: boolean
          }
        }>
        volumeMounts?: Array<{
          name: string
          mountPath: string
          subPath?: string
          subPathExpr?: string
          readOnly?: boolean
        }>
        ports?: Array<{
          name?: string
          containerPort: number
          protocol?: 'TCP' | 'UDP' | 'SCTP'
        }>
        resources?: {
          requests?: Record<string, string | number>
          limits?: Record<string, string | number>
        }
        securityContext?: {
          runAsUser?: number
          runAsGroup?: number
          runAsNonRoot?: boolean
          readOnlyRootFilesystem?: boolean
          allowPrivilegeEscalation?: boolean
          privileged?: boolean
          seccompProfile?: {
            type: 'RuntimeDefault' | 'Localhost'
            localhostProfile?: string
          }
          capabilities?: {
            add?: Array<'NET_BIND_SERVICE'>
            drop?: Array<'ALL'>
          }
        }
        startupProbe?: {
          exec?: {
            command: Array<string>
          }
          httpGet?: {
            port: string | number
            path?: string
            scheme?: 'HTTP' | 'HTTPS'
          }
          tcpSocket?: {
            port: string | number
          }
          grpc?: {
            port: number
            service?: string
          }
          initialDelaySeconds?: number
          periodSeconds?: number
          timeoutSeconds?: number
          successThreshold?: number
          failureThreshold?: number
        }
        readinessProbe?: {
          exec?: {
            command: Array<string>
          }
          httpGet?: {
            port: string | number
            path?: string
            scheme?: 'HTTP' | 'HTTPS'
          }
          tcpSocket?: {
            port: string | number
          }
          grpc?: {
            port: number
            service?: string
          }
          initialDelaySeconds?: number
          periodSeconds?: number
          timeoutSeconds?: number
          successThreshold?: number
          failureThreshold?: number
        }
        livenessProbe?: {
          exec?: {
            command: Array<string>
          }
          httpGet?: {
            port: string | number
            path?: string
            scheme?: 'HTTP' | 'HTTPS'
          }
          tcpSocket?: {
            port: string | number
          }
          grpc?: {
            port: number
            service?: string
          }
          initialDelaySeconds?: number
          periodSeconds?: number
          timeoutSeconds?: number
          successThreshold?: number
          failureThreshold?: number
        }
        lifecycle?: {
          postStart?: {
            exec?: {
              command: Array<string>
            }
            httpGet?: {
              port: string | number
              path?: string
              scheme?: 'HTTP' | 'HTTPS'
            }
            sleep?: {
              seconds: number
            }
          }
          preStop?: {
            exec?: {
              command: Array<string>
            }
            httpGet?: {
              port: string | number
              path?: string
              scheme?: 'HTTP' | 'HTTPS'
            }
            sleep?: {
              seconds: number
            }
          }
        }
      }>
      sidecars?: Array<{
        name: string
        image: string
        imagePullPolicy?: 'Always' | 'IfNotPresent' | 'Never'
        command?: Array<string>
        args?: Array<string>
        workingDir?: string
        restartPolicy?: 'Always'
        env?: Array<{
          name: string
          value?: string
          valueFrom?: {
            configMapKeyRef?: {
              name: string
              key: string
              optional?: boolean
            }
            secretKeyRef?: {
              name: string
              key: string
              optional?: boolean
            }
            fieldRef?: {
              apiVersion?: 'v1'
              fieldPath: string
            }
            resourceFieldRef?: {
              resource: string
              divisor?: string | number
            }
          }
        }>
        envFrom?: Array<{
          prefix?: string
          configMapRef?: {
            name: string
            optional?: boolean
          }
          secretRef?: {
            name: string
            optional?: boolean
          }
        }>
        volumeMounts?: Array<{
          name: string
          mountPath: string
          subPath?: string
          subPathExpr?: string
          readOnly?: boolean
        }>
        ports?: Array<{
          name?: string
          containerPort: number
          protocol?: 'TCP' | 'UDP' | 'SCTP'
        }>
        resources?: {
          requests?: Record<string, string | number>
          limits?: Record<string, string | number>
        }
        securityContext?: {
          runAsUser?: number
          runAsGroup?: number
          runAsNonRoot?: boolean
          readOnlyRootFilesystem?: boolean
          allowPrivilegeEscalation?: boolean
          privileged?: boolean
          seccompProfile?: {
            type: 'RuntimeDefault' | 'Localhost'
            localhostProfile?: string
          }
          capabilities?: {
            add?: Array<'NET_BIND_SERVICE'>
            drop?: Array<'ALL'>
          }
        }
        startupProbe?: {
          exec?: {
            command: Array<string>
          }
          httpGet?: {
            port: string | number
            path?: string
            scheme?: 'HTTP' | 'HTTPS'
          }
          tcpSocket?: {
            port: string | number
          }
          grpc?: {
            port: number
            service?: string
          }
          initialDelaySeconds?: number
          periodSeconds?: number
          timeoutSeconds?: number
          successThreshold?: number
          failureThreshold?: number
        }
        readinessProbe?: {
          exec?: {
            command: Array<string>
          }
          httpGet?: {
            port: string | number
            path?: string
            scheme?: 'HTTP' | 'HTTPS'
          }
          tcpSocket?: {
            port: string | number
          }
          grpc?: {
            port: number
            service?: string
          }
          initialDelaySeconds?: number
          periodSeconds?: number
          timeoutSeconds?: number
          successThreshold?: number
          failureThreshold?: number
        }
        livenessProbe?: {
          exec?: {
            command: Array<string>
          }
          httpGet?: {
            port: string | number
            path?: string
            scheme?: 'HTTP' | 'HTTPS'
          }
          tcpSocket?: {
            port: string | number
          }
          grpc?: {
            port: number
            service?: string
          }
          initialDelaySeconds?: number
          periodSeconds?: number
          timeoutSeconds?: number
          successThreshold?: number
          failureThreshold?: number
        }
        lifecycle?: {
          postStart?: {
            exec?: {
              command: Array<string>
            }
            httpGet?: {
              port: string | number
              path?: string
              scheme?: 'HTTP' | 'HTTPS'
            }
            sleep?: {
              seconds: number
            }
          }
          preStop?: {
            exec?: {
              command: Array<string>
            }
            httpGet?: {
              port: string | number
              path?: string
              scheme?: 'HTTP' | 'HTTPS'
            }
            sleep?: {
              seconds: number
            }
          }
        }
      }>
    }
    raft: {
      heartbeatInterval: string
      electionTimeout: string
      snapshotLogSize: string | number
    }
    server?: {
      quotaBackendBytes?: string | number
      compactAtQuota?: boolean
      autoCompaction?: {
        mode: 'Periodic' | 'Revision'
        retention: string
      }
    }
    tls?: {
      client?: {
        mode: 'Server' | 'Mutual'
        dnsNames?: Array<string>
        ipAddresses?: Array<string>
        source: 'SelfManaged' | 'CertManager' | 'Secret'
        issuerRef?: {
          name: string
          kind: 'Issuer' | 'ClusterIssuer'
        }
        secretRef?: {
          name: string
        }
        duration: string
      }
      peer?: {
        source: 'SelfManaged' | 'CertManager' | 'Secret'
        issuerRef?: {
          name: string
          kind: 'Issuer' | 'ClusterIssuer'
        }
        secretRef?: {
          name: string
        }
        duration: string
      }
    }
    auth?: {
      enabled: boolean
      rootCredentialsSecretRef?: {
        name: string
      }
    }
    services?: {
      client?: {
        type: 'ClusterIP' | 'NodePort' | 'LoadBalancer'
        labels?: Record<string, string>
        annotations?: Record<string, string>
      }
      leader?: {
        enabled: boolean
        labels?: Record<string, string>
      }
      application?: {
        labels?: Record<string, string>
      }
      peer?: {
        labels?: Record<string, string>
      }
    }
    disruption: {
      pdb: 'Managed' | 'None'
      unhealthyPodEviction: 'IfHealthyBudget' | 'AlwaysAllow'
    }
    update: {
      strategy: 'Rolling' | 'OnDelete'
      onFailure: 'Pause' | 'Rollback'
      backupBefore: 'Never' | 'IfConfigured' | 'Required'
      minHealthySeconds: number
      progressDeadlineSeconds: number
    }
    monitoring?: {
      podMonitor?: {
        enabled: boolean
        labels?: Record<string, string>
      }
      prometheusRule?: {
        enabled: boolean
        labels?: Record<string, string>
      }
    }
    selfHeal: {
      mode: 'Automatic' | 'Manual'
      unreachableSeconds: number
      maxReplacementsPerHour: number
    }
    backup?: {
      s3?: {
        bucket: string
        prefix?: string
        endpoint?: string
        region?: string
        forcePathStyle?: boolean
        credentialsSecretRef?: {
          name: string
        }
        workloadIdentity?: boolean
        caSecretRef?: {
          name: string
          key?: string
        }
        encryption?: 'Auto' | 'AES256' | 'KMS' | 'None'
        kmsKeyId?: string
      }
      pvc?: {
        claimName: string
        subPath?: string
      }
      archive?: {
        retention?: string
        interval?: string
        encryptionKeySecretRef?: {
          name: string
          key?: string
        }
        resources?: {
          requests?: Record<string, string | number>
          limits?: Record<string, string | number>
        }
      }
    }
    bootstrap?: {
      restore?: {
        backupRef?: {
          name: string
        }
        location?: {
          s3?: {
            bucket: string
            prefix?: string
            endpoint?: string
            region?: string
            forcePathStyle?: boolean
            credentialsSecretRef?: {
              name: string
            }
            workloadIdentity?: boolean
            caSecretRef?: {
              name: string
              key?: string
            }
            encryption?: 'Auto' | 'AES256' | 'KMS' | 'None'
            kmsKeyId?: string
          }
          pvc?: {
            claimName: string
            subPath?: string
          }
        }
        object?: string
        pointInTime?: {
          to: string | number
          timeline?: string
          encryptionKeySecretRef?: {
            name: string
            key?: string
          }
        }
        url?: string
        sha256?: string
      }
      adopt?: {
        clusterId?: string
      }
    }
    recovery?: {
      requestId: string
      acceptDataLoss: boolean
      survivor?: string
    }
  }
  status?: {
    observedGeneration?: number
    phase?: 'Pending' | 'Bootstrapping' | 'Restoring' | 'Healthy' | 'Scaling' | 'Updating' | 'Healing' | 'Degraded' | 'NoQuorum' | 'Recovering' | 'Hibernated' | 'Paused' | 'Deleting' | 'Failed'
    problem?: string
    checkedAt?: string
    ready?: string
    replicas?: number
    readyReplicas?: number
    updatedReplicas?: number
    votingMembers?: number
    selector?: string
    version?: string
    rollbackVersion?: string
    failedVersion?: string
    assignedIds?: string
    application?: {
      proven?: unknown
      failed?: {
        image?: string
        template?: string
        message?: string
      }
      divergence?: {
        revision?: string
        message?: string
      }
      clients?: {
        ready?: string
        replicas?: number
        readyReplicas?: number
        updatedReplicas?: number
        trial?: {
          template?: string
          since?: string
        }
      }
      machines?: Array<{
        name?: string
        activeVersion?: number
        knownVersion?: number
      }>
    }
    rendererRevision?: number
    rollbackRendererRevision?: number
    clusterId?: string
    membershipEpoch?: number
    bootstrap?: {
      replicas?: number
      token?: string
      startedAt?: string
      completedAt?: string
    }
    leader?: {
      name?: string
      raftId?: string
      term?: number
      since?: string
    }
    operation?: {
      type: 'Bootstrap' | 'Restore' | 'Delete' | 'ScaleUp' | 'ScaleDown' | 'Replace' | 'Rollout' | 'ResizeStorage' | 'Hibernate' | 'Wake' | 'Recover'
      step?: string
      member?: string
      fromReplicas?: number
      toReplicas?: number
      startedAt?: string
      stepStartedAt?: string
      volume?: string
      version?: string
      message?: string
    }
    hibernatedReplicas?: number
    volumeSize?: string
    restore?: {
      phase?: 'Checking' | 'Restoring' | 'Starting' | 'Growing' | 'Completed' | 'Failed'
      message?: string
      startedAt?: string
      completedAt?: string
      source?: string
      timeline?: string
      sha256?: string
      sizeBytes?: number
      revision?: number
    }
    survivors?: Array<{
      name: string
      term: number
      index: number
      applied?: number
      lastServedAt?: string
    }>
    recovery?: {
      requestId?: string
      phase?: 'Refused' | 'Cancelled' | 'Fencing' | 'Rewriting' | 'Growing' | 'Completed'
      message?: string
      startedAt?: string
      completedAt?: string
      survivor?: string
      incarnation?: number
      term?: number
      index?: number
      previousClusterId?: string
      earlierRequestIds?: Array<string>
    }
    archive?: {
      url?: string
      undoFlags?: string
      observedAt?: string
      timeline?: string
      earliest?: {
        revision?: number
        time?: string
      }
      window?: {
        from?: {
          revision?: number
          time?: string
        }
        to?: {
          revision?: number
          time?: string
        }
      }
      lastGap?: {
        from?: {
          revision?: number
          time?: string
        }
        to?: {
          revision?: number
          time?: string
        }
      }
      gapFoundAt?: string
      gapCount?: number
      lagSeconds?: number
      clockSkewSeconds?: number
      sizeBytes?: number
    }
    lastBackup?: {
      name?: string
      completionTime?: string
      revision?: number
      sizeBytes?: number
      verified?: boolean
      url?: string
    }
    replacements?: Array<{
      member: string
      startedAt: string
      reason: string
    }>
    members?: Array<{
      name: string
      raftId?: string
      incarnation?: number
      role?: 'Leader' | 'Follower' | 'Candidate' | 'Learner' | 'Joining' | 'Parked' | 'Removed' | 'Stopped' | 'Unknown'
      healthy?: boolean
      version?: string
      lagEntries?: number
      configEpoch?: number
      node?: string
      reason?: string
      message?: string
      lastTransitionTime?: string
    }>
    endpoints?: Array<string>
    connection?: {
      client?: string
      api?: string
    }
    certificates?: Array<{
      role: 'peer' | 'server' | 'client' | 'operator' | 'authority'
      notBefore: string
      notAfter: string
    }>
    conditions?: Array<{
      type: string
      status: 'True' | 'False' | 'Unknown'
      observedGeneration?: number
      lastTransitionTime: string
      reason: string
      message: string
    }>
  }
}

export type RaftBackup = {
  apiVersion?: string
  kind?: string
  metadata?: unknown
  spec: {
    clusterRef: {
      name: string
    }
    location?: {
      s3?: {
        bucket: string
        prefix?: string
        endpoint?: string
        region?: string
        forcePathStyle?: boolean
        credentialsSecretRef?: {
          name: string
        }
        workloadIdentity?: boolean
        caSecretRef?: {
          name: string
          key?: string
        }
        encryption?: 'Auto' | 'AES256' | 'KMS' | 'None'
        kmsKeyId?: string
      }
      pvc?: {
        claimName: string
        subPath?: string
      }
    }
    verify: boolean
    timeoutSeconds: number
    resources?: {
      requests?: Record<string, string | number>
      limits?: Record<string, string | number>
    }
  }
  status?: {
    phase?: 'Pending' | 'Running' | 'Completed' | 'Failed' | 'Discarding'
    verdict?: string
    message?: string
    location?: unknown
    object?: string
    url?: string
    runner?: unknown
    clusterId?: string
    member?: string
    sizeBytes?: number
    size?: string
    sha256?: string
    revision?: number
    raftIndex?: number
    serverVersion?: string
    encryption?: string
    verified?: boolean
    startTime?: string
    completionTime?: string
    duration?: string
    conditions?: Array<{
      type: string
      status: 'True' | 'False' | 'Unknown'
      observedGeneration?: number
      lastTransitionTime: string
      reason: string
      message: string
    }>
  }
}

export type RaftBackupSchedule = {
  apiVersion?: string
  kind?: string
  metadata?: unknown
  spec: {
    schedule: string
    timeZone: string
    paused: boolean
    startingDeadlineSeconds?: number
    retention?: {
      keepLast?: number
      keepDays?: number
    }
    clusterRef: {
      name: string
    }
    location?: {
      s3?: {
        bucket: string
        prefix?: string
        endpoint?: string
        region?: string
        forcePathStyle?: boolean
        credentialsSecretRef?: {
          name: string
        }
        workloadIdentity?: boolean
        caSecretRef?: {
          name: string
          key?: string
        }
        encryption?: 'Auto' | 'AES256' | 'KMS' | 'None'
        kmsKeyId?: string
      }
      pvc?: {
        claimName: string
        subPath?: string
      }
    }
    verify: boolean
    timeoutSeconds: number
    resources?: {
      requests?: Record<string, string | number>
      limits?: Record<string, string | number>
    }
  }
  status?: {
    observedGeneration?: number
    verdict?: string
    lastScheduleTime?: string
    nextScheduleTime?: string
    owedSince?: string
    activeSince?: string
    lastSuccessfulTime?: string
    lastSuccessfulBackup?: string
    backups?: number
    conditions?: Array<{
      type: string
      status: 'True' | 'False' | 'Unknown'
      observedGeneration?: number
      lastTransitionTime: string
      reason: string
      message: string
    }>
  }
}
