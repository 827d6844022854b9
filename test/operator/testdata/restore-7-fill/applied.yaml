apiVersion: batch/v1
kind: Job
metadata:
  name: demo-restore
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: restore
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
    raftbase.io/applied: 5b2a7cd3dd69eddf
spec:
  backoffLimit: 2
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes:
          containerName: restore
          operator: In
          values:
            - 2
            - 3
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        raftbase.io/restore-job: demo-restore
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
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
        - name: restore
          image: raftbase/member:0.1.0
          imagePullPolicy: Never
          args:
            - backup
            - restore
            - https://example.org/demo.snap
            - --sha256=abc
            - --data-dir=/data/member
            - --name=demo-0
            - --initial-cluster=demo-0=http://demo-0.demo-peer.prod.svc.cluster.local:2380
            - --initial-cluster-token=9c1e3b52-70a1-4c5f-8f0e-0242ac120002
            - --initial-advertise-peer-urls=http://demo-0.demo-peer.prod.svc.cluster.local:2380
            - --if-blank
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: TMPDIR
              value: /scratch
          resources: {}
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
            - name: scratch
              mountPath: /scratch
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-demo-0
        - name: scratch
          emptyDir: {}
