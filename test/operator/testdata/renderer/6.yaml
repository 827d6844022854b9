little:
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
much:
  template:
    metadata:
      labels:
        team: storage
        app.kubernetes.io/name: raftbase
        raftbase.io/cluster: demo
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: member
        app.kubernetes.io/part-of: raftbase
        app.kubernetes.io/managed-by: raftbase-operator
      annotations:
        example.org/note: hello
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
        - name: pull
      priorityClassName: high
      nodeSelector:
        disk: ssd
      tolerations:
        - key: dedicated
          operator: Exists
          effect: NoSchedule
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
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
          image: registry.example.org:5000/raftbase:0.1.0-rc.1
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
            - -election-timeout=2000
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
              memory: 512Mi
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
