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
  annotations:
    internal: "true"
    raftbase.io/applied: 0d24a0d2a76bcb2d
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
spec:
  type: LoadBalancer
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
apiVersion: v1
kind: Service
metadata:
  name: demo-leader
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
    raftbase.io/applied: e6cb966610fdc076
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    raftbase.io/role: leader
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
    raftbase.io/applied: 33578652e29be517
spec:
  minAvailable: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase
      raftbase.io/cluster: demo
  unhealthyPodEvictionPolicy: AlwaysAllow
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
    raftbase.io/applied: 93bd9b9898282427
data:
  membership.json: >
    {
      "schema": 1,
      "cluster": "prod/demo",
      "token": "9c1e3b52-70a1-4c5f-8f0e-0242ac120002",
      "phase": "Bootstrapping",
      "clusterId": "3441a5148dcee20b",
      "exposure": {
        "internalHosts": [
          "localhost",
          "*.svc",
          "*.svc.k8s.example.org",
          "demo-client",
          "demo-client.prod",
          "demo-leader",
          "demo-leader.prod",
          "demo-peer",
          "demo-peer.prod",
          "*.demo-peer",
          "*.demo-peer.prod"
        ],
        "alternatives": []
      },
      "epoch": 1,
      "initialCluster": "demo-0=http://demo-0.demo-peer.prod.svc.k8s.example.org:2380,demo-1=http://demo-1.demo-peer.prod.svc.k8s.example.org:2380,demo-2=http://demo-2.demo-peer.prod.svc.k8s.example.org:2380,demo-3=http://demo-3.demo-peer.prod.svc.k8s.example.org:2380,demo-4=http://demo-4.demo-peer.prod.svc.k8s.example.org:2380",
      "members": [
        {
          "name": "demo-0",
          "ordinal": 0,
          "incarnation": 1,
          "raftId": "cbbd497673747885",
          "state": "Voter",
          "peerUrl": "http://demo-0.demo-peer.prod.svc.k8s.example.org:2380"
        },
        {
          "name": "demo-1",
          "ordinal": 1,
          "incarnation": 1,
          "raftId": "8cd5ef1d62495d20",
          "state": "Voter",
          "peerUrl": "http://demo-1.demo-peer.prod.svc.k8s.example.org:2380"
        },
        {
          "name": "demo-2",
          "ordinal": 2,
          "incarnation": 1,
          "raftId": "9cc5f106006fa1dc",
          "state": "Voter",
          "peerUrl": "http://demo-2.demo-peer.prod.svc.k8s.example.org:2380"
        },
        {
          "name": "demo-3",
          "ordinal": 3,
          "incarnation": 1,
          "raftId": "99f27da1d2038927",
          "state": "Voter",
          "peerUrl": "http://demo-3.demo-peer.prod.svc.k8s.example.org:2380"
        },
        {
          "name": "demo-4",
          "ordinal": 4,
          "incarnation": 1,
          "raftId": "119c52447c3be990",
          "state": "Voter",
          "peerUrl": "http://demo-4.demo-peer.prod.svc.k8s.example.org:2380"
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
    raftbase.io/applied: 8a9437ce390d9ae5
data:
  member.json: |
    {
      "epoch": 1,
      "snapshot-log-bytes": 134217728,
      "quota-backend-bytes": 226492416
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
    raftbase.io/template: b6c9866dc2a25d2f
    raftbase.io/applied: 8c2999d314c1c03c
    raftbase.io/version: 0.1.0
    raftbase.io/storage: 20Gi fast
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
spec:
  replicas: 5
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
        team: core
        app.kubernetes.io/name: raftbase
        raftbase.io/cluster: demo
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: member
        app.kubernetes.io/part-of: raftbase
        app.kubernetes.io/managed-by: raftbase-operator
      annotations:
        note: x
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
      imagePullSecrets:
        - name: key
      priorityClassName: important
      nodeSelector:
        disk: ssd
      tolerations:
        - key: dedicated
          operator: Exists
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: rack
              labelSelector:
                matchLabels:
                  noisy: "true"
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raftbase
                  raftbase.io/cluster: demo
              topologyKey: kubernetes.io/hostname
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 50
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: raftbase
                    raftbase.io/cluster: demo
                topologyKey: topology.kubernetes.io/zone
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase
              raftbase.io/cluster: demo
      containers:
        - name: member
          image: mirror.example.org/member:0.1.0
          imagePullPolicy: Always
          args:
            - -name=$(POD_NAME)
            - -data-dir=/data/member
            - -membership-file=/etc/raftbase/membership/membership.json
            - -client-url=http://[::]:2379
            - -peer-url=http://[::]:2380
            - -api-addr=:8080
            - -listen-metrics-urls=http://[::]:2381
            - -advertise-client-url=http://$(POD_NAME).demo-peer.prod.svc.k8s.example.org:2379
            - -advertise-peer-url=http://$(POD_NAME).demo-peer.prod.svc.k8s.example.org:2380
            - -advertise-api-url=http://$(POD_NAME).demo-peer.prod.svc.k8s.example.org:8080
            - -heartbeat-interval=200
            - -election-timeout=3000
            - -config=/etc/raftbase/config/member.json
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NODE_OPTIONS
              value: --max-old-space-size=665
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
              cpu: 500m
              memory: 1Gi
            limits:
              memory: 1Gi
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
            storage: 20Gi
        storageClassName: fast
        volumeMode: Filesystem
