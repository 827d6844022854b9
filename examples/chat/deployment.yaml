# The chat without the operator. Create its secret first:
#   kubectl create secret generic chat --from-literal=RAFTBASE_SECRET=$(openssl rand -hex 32)
apiVersion: v1
kind: Service
metadata:
  name: chat-instances
spec:
  clusterIP: None
  # The pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: chat }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chat
spec:
  replicas: 3
  selector:
    matchLabels: { app: chat }
  template:
    metadata:
      labels: { app: chat }
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: chat }
      containers:
        - name: chat
          image: raftbase/chat:dev
          imagePullPolicy: Never
          env:
            - { name: RAFTBASE_DISCOVER, value: chat-instances }
          envFrom:
            - secretRef: { name: chat }
          readinessProbe:
            tcpSocket: { port: 3000 }
            periodSeconds: 2
---
# The pods have no volumes, so the drain of a node must not evict them all at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chat
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: chat }
