# An application beside the RaftCluster "demo": it writes a value and reads it back through the client Service, and ends.
# Any image with an HTTP client does; this one is on the nodes already, and has Node.js. The certificate that it shows, and
# whom it trusts, come from the Secret demo-client-tls.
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
      image: raftbase/member:0.3.0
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
          const ask = (method, body, tries = 20) =>
            new Promise((resolve, reject) => {
              const sent = https.request(url, { method, ...tls }, (answer) => {
                let text = ''
                answer.on('data', (chunk) => (text += chunk))
                answer.on('end', () => resolve({ ok: answer.statusCode === 200, text }))
              })
              // The Service of a new cluster leads to its members a few seconds after they serve.
              sent.once('error', (error) => {
                if (error.code !== 'ECONNREFUSED' || tries === 1) reject(error)
                else setTimeout(() => resolve(ask(method, body, tries - 1)), 1000)
              })
              sent.end(body)
            })
          const written = await ask('PUT', 'hello from a pod')
          console.log('written:', written.text)
          const read = await ask('GET')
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
