# This pod writes a key to the RaftCluster "demo", reads it back and exits. It takes its client
# certificate and the CA from the Secret demo-client-tls. Any image with an HTTP client would work.
# The member image is convenient because it has Node.js and is already on the nodes.
apiVersion: v1
kind: Pod
metadata:
  name: application
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    fsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: application
      image: raftbase/member:0.8.0
      imagePullPolicy: Never
      command:
        - /nodejs/bin/node
        - --input-type=module
        - --eval
        - |
          import { readFileSync } from 'node:fs'
          import https from 'node:https'
          const file = (name) => readFileSync(`/etc/raftbase/tls/${name}`)
          const tls = { ca: file('ca.crt'), cert: file('tls.crt'), key: file('tls.key') }
          const url = 'https://demo-client:8080/v1/kv/greeting'
          const request = (method, body, tries = 20) =>
            new Promise((resolve, reject) => {
              const sent = https.request(url, { method, ...tls }, (response) => {
                let text = ''
                response.on('data', (chunk) => (text += chunk))
                response.on('end', () => resolve({ ok: response.statusCode === 200, text }))
              })
              // A new cluster's Service gets its endpoints a few seconds after the cluster is ready.
              sent.once('error', (error) => {
                if (error.code !== 'ECONNREFUSED' || tries === 1) reject(error)
                else setTimeout(() => resolve(request(method, body, tries - 1)), 1000)
              })
              sent.end(body)
            })
          const written = await request('PUT', 'hello from a pod')
          console.log('written:', written.text)
          const read = await request('GET')
          console.log('read:   ', read.text)
          process.exitCode = written.ok && read.ok ? 0 : 1
      resources:
        requests: {cpu: 20m, memory: 64Mi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: tls
          mountPath: /etc/raftbase/tls
          readOnly: true
  volumes:
    - name: tls
      secret:
        secretName: demo-client-tls
        defaultMode: 0440
