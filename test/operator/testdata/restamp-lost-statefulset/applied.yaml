apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: demo
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  annotations:
    raftbase.io/renderer: "1"
    raftbase.io/applied: 88f1ccef37a56d39
    raftbase.io/version: 0.1.0
    raftbase.io/storage: 8Gi
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
spec:
  replicas: 3
  serviceName: demo-peer
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase
      raftbase.io/cluster: demo
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftbase
        raftbase.io/cluster: demo
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: member
        app.kubernetes.io/part-of: raftbase
        app.kubernetes.io/managed-by: raftbase-operator
      annotations:
        kubectl.kubernetes.io/default-container: member
    spec:
      serviceAccountName: demo-member
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: raftbase
                    raftbase.io/cluster: demo
                topologyKey: kubernetes.io/hostname
      containers:
        - name: member
          image: raftbase/member:0.1.0
          args:
            - -name=$(POD_NAME)
            - -data-dir=/data/member
            - -membership-file=/etc/raftbase/membership/membership.json
            - -client-url=http://0.0.0.0:2379
            - -peer-url=http://0.0.0.0:2380
            - -api-addr=:8080
            - -listen-metrics-urls=http://0.0.0.0:2381
            - -advertise-client-url=http://$(POD_NAME).demo-peer.prod.svc.cluster.local:2379
            - -advertise-peer-url=http://$(POD_NAME).demo-peer.prod.svc.cluster.local:2380
            - -advertise-api-url=http://$(POD_NAME).demo-peer.prod.svc.cluster.local:8080
            - -heartbeat-interval=100
            - -election-timeout=1000
            - -snapshot-log-bytes=67108864
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: client
              containerPort: 2379
              protocol: TCP
            - name: peer
              containerPort: 2380
              protocol: TCP
            - name: metrics
              containerPort: 2381
              protocol: TCP
            - name: api
              containerPort: 8080
              protocol: TCP
          startupProbe:
            httpGet:
              path: /startupz
              port: metrics
            periodSeconds: 5
            failureThreshold: 360
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            failureThreshold: 6
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 2
            failureThreshold: 3
            timeoutSeconds: 2
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /data
            - name: membership
              mountPath: /etc/raftbase/membership
              readOnly: true
      volumes:
        - name: membership
          configMap:
            name: demo-membership
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: raftbase
          raftbase.io/cluster: demo
        annotations:
          raftbase.io/cluster-uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 8Gi
        volumeMode: Filesystem
