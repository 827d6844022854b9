apiVersion: v1
kind: ServiceAccount
metadata:
  name: demo-member
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: 34608cdf1a9c1f06
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: demo-peer
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: c42dae20b75bdf5e
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
  ports:
    - name: peer
      port: 2380
      protocol: TCP
      appProtocol: tcp
      targetPort: peer
    - name: client
      port: 2379
      protocol: TCP
      appProtocol: tcp
      targetPort: client
    - name: api
      port: 8080
      protocol: TCP
      appProtocol: tcp
      targetPort: api
    - name: metrics
      port: 2381
      protocol: TCP
      appProtocol: tcp
      targetPort: metrics
---
apiVersion: v1
kind: Service
metadata:
  name: demo-client
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: client
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: 9fc4c86f1ca4a580
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
  ports:
    - name: client
      port: 2379
      protocol: TCP
      appProtocol: tcp
      targetPort: client
    - name: api
      port: 8080
      protocol: TCP
      appProtocol: tcp
      targetPort: api
---
apiVersion: policy/v1
kind: PodDisruptionBudget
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
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: 69fdb9b18da3ae90
spec:
  minAvailable: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase
      raftbase.io/cluster: demo
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-membership
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: f03a8360a768d60b
data:
  membership.json: >
    {
      "schema": 1,
      "cluster": "prod/demo",
      "token": "9c1e3b52-70a1-4c5f-8f0e-0242ac120002",
      "phase": "Bootstrapping",
      "clusterId": "e464321922a4cee2",
      "epoch": 1,
      "initialCluster": "demo-0=http://demo-0.demo-peer.prod.svc.cluster.local:2380,demo-1=http://demo-1.demo-peer.prod.svc.cluster.local:2380,demo-2=http://demo-2.demo-peer.prod.svc.cluster.local:2380",
      "members": [
        {
          "name": "demo-0",
          "ordinal": 0,
          "incarnation": 1,
          "raftId": "cbbd497673747885",
          "state": "Voter",
          "peerUrl": "http://demo-0.demo-peer.prod.svc.cluster.local:2380"
        },
        {
          "name": "demo-1",
          "ordinal": 1,
          "incarnation": 1,
          "raftId": "8cd5ef1d62495d20",
          "state": "Voter",
          "peerUrl": "http://demo-1.demo-peer.prod.svc.cluster.local:2380"
        },
        {
          "name": "demo-2",
          "ordinal": 2,
          "incarnation": 1,
          "raftId": "9cc5f106006fa1dc",
          "state": "Voter",
          "peerUrl": "http://demo-2.demo-peer.prod.svc.cluster.local:2380"
        }
      ]
    }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-config
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: 0f05bc0797f6bf25
data:
  member.json: |
    {
      "epoch": 1,
      "snapshot-log-bytes": 67108864
    }
---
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
    raftbase.io/renderer: "6"
    raftbase.io/template: f38d6d5e1fb78902
    raftbase.io/applied: 4ec1f2d5190c7db8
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
        raftbase.io/renderer: "6"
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
            - weight: 50
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: raftbase
                    raftbase.io/cluster: demo
                topologyKey: topology.kubernetes.io/zone
      containers:
        - name: member
          image: raftbase/member:0.1.0
          imagePullPolicy: Never
          args:
            - -name=$(POD_NAME)
            - -data-dir=/data/member
            - -membership-file=/etc/raftbase/membership/membership.json
            - -client-url=http://[::]:2379
            - -peer-url=http://[::]:2380
            - -api-addr=:8080
            - -listen-metrics-urls=http://[::]:2381
            - -advertise-client-url=http://$(POD_NAME).demo-peer.prod.svc.cluster.local:2379
            - -advertise-peer-url=http://$(POD_NAME).demo-peer.prod.svc.cluster.local:2380
            - -advertise-api-url=http://$(POD_NAME).demo-peer.prod.svc.cluster.local:8080
            - -heartbeat-interval=100
            - -election-timeout=1000
            - -config=/etc/raftbase/config/member.json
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
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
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
          lifecycle:
            preStop:
              sleep:
                seconds: 2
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
            - name: config
              mountPath: /etc/raftbase/config
              readOnly: true
      volumes:
        - name: membership
          configMap:
            name: demo-membership
        - name: config
          configMap:
            name: demo-config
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
