apiVersion: batch/v1
kind: Job
metadata:
  name: demo-restore-check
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
    raftbase.io/applied: bc298db4a3b9d337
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
        raftbase.io/restore-job: demo-restore-check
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
            - verify
            - s3://backups/prod/demo/nightly-1.snap
            - --s3-credentials-dir=/etc/raftbase/storage-credentials
            - --sha256=abc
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
            - name: storage-credentials
              mountPath: /etc/raftbase/storage-credentials
              readOnly: true
            - name: scratch
              mountPath: /scratch
      volumes:
        - name: storage-credentials
          secret:
            secretName: keys
            optional: true
            defaultMode: 288
        - name: scratch
          emptyDir: {}
