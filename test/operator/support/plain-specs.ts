// The rows for crd.process.test.ts about the fields that have no table of their own. Data only.

type Json = Readonly<Record<string, unknown>>

/** Patches of `spec: {version: 0.1.0}` that are accepted when a cluster is made. */
export const ACCEPTED: readonly (readonly [string, Json])[] = [
  ['nothing but a version', {}],
  ['one member', { replicas: 1 }],
  ['five members', { replicas: 5 }],
  ['healing by hand', { selfHeal: { mode: 'Manual', maxReplacementsPerHour: 0 } }],
  [
    'objects for the Prometheus operator',
    {
      monitoring: {
        podMonitor: { enabled: true, labels: { release: 'prometheus', 'example.org/team': '' } },
        prometheusRule: { enabled: true },
      },
    },
  ],
  ['volumes that outlive scaling', { storage: { size: '1Gi', whenScaled: 'Retain' } }],
  ['a version before a release', { version: '1.2.3-rc.1' }],
  ['a cluster domain', { clusterDomain: 'k8s.example.org' }],
  ['a repository with a port', { image: { repository: 'registry.example.org:5000/raftbase' } }],
  [
    'a pull policy and secrets',
    { image: { pullPolicy: 'Always', pullSecrets: [{ name: 'key' }] } },
  ],
  ['a size as a number of bytes', { storage: { size: 1073741824 } }],
  [
    'a storage class',
    { storage: { size: '20Gi', storageClassName: 'fast', whenDeleted: 'Delete' } },
  ],
  [
    'requests up to the limits',
    { resources: { requests: { cpu: '1' }, limits: { cpu: '1000m' } } },
  ],
  [
    'a device, as a number and as text',
    { resources: { requests: { 'example.org/gpu': 1 }, limits: { 'example.org/gpu': '1' } } },
  ],
  ['a limit without a request', { resources: { limits: { memory: '1Gi' } } }],
  ['Required anti-affinity', { scheduling: { antiAffinity: 'Required' } }],
  [
    'spread over zones',
    {
      scheduling: {
        topologySpreadConstraints: [
          {
            maxSkew: 1,
            topologyKey: 'topology.kubernetes.io/zone',
            whenUnsatisfiable: 'ScheduleAnyway',
          },
        ],
      },
    },
  ],
  [
    'node selector, tolerations, affinity and a priority',
    {
      scheduling: {
        nodeSelector: { disk: 'ssd' },
        tolerations: [{ key: 'dedicated', operator: 'Equal', value: 'db', effect: 'NoSchedule' }],
        affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } },
        priorityClassName: 'important',
      },
    },
  ],
  [
    'labels and annotations of pods',
    {
      podMetadata: {
        labels: { 'example.org/team': 'core', tier: '' },
        annotations: { note: 'x y' },
      },
    },
  ],
  [
    'a load balancer and a leader Service',
    {
      services: {
        client: { type: 'LoadBalancer', annotations: { 'example.org/internal': 'true' } },
        leader: { enabled: true },
      },
    },
  ],
  ['a fixed NodePort', { services: { client: { type: 'NodePort', nodePort: 32379 } } }],
  ['no disruption budget', { disruption: { pdb: 'None', unhealthyPodEviction: 'AlwaysAllow' } }],
  ['a cluster that is paused and protected', { paused: true, deletionProtection: true }],
]

/** Patches that are refused, each with the expected message. */
export const REFUSED: readonly (readonly [string, Json, RegExp])[] = [
  [
    'a StorageClass that cannot exist',
    { storage: { storageClassName: 'example.org/Fast' } },
    /must be the name of a StorageClass/,
  ],
  [
    'a nodePort without its type',
    { services: { client: { nodePort: 32379 } } },
    /nodePort needs the type NodePort or LoadBalancer/,
  ],
  ['no version', { version: null }, /spec\.version: Required value/],
  [
    'two members',
    { replicas: 2 },
    /spec\.replicas: Unsupported value: 2: supported values: "?0"?, "?1"?, "?3"?, "?5"?, "?7"?, "?9"?/,
  ],
  ['eleven members', { replicas: 11 }, /spec\.replicas/],
  ['a domain with capitals', { clusterDomain: 'Cluster.local' }, /spec\.clusterDomain/],
  [
    'a repository with a tag',
    { image: { repository: 'raftbase/member:1' } },
    /repository takes no tag/,
  ],
  ['an empty repository', { image: { repository: '' } }, /spec\.image\.repository/],
  ['an unknown pull policy', { image: { pullPolicy: 'Sometimes' } }, /Unsupported value/],
  ['a secret without a name', { image: { pullSecrets: [{}] } }, /name: Required value/],
  ['a size that is too small', { storage: { size: '100Mi' } }, /quantity of at least 256Mi/],
  ['a size that is no quantity', { storage: { size: 'much' } }, /quantity of at least 256Mi/],
  ['an unknown policy for volumes', { storage: { whenDeleted: 'Recycle' } }, /Unsupported value/],
  [
    'a request above its limit',
    { resources: { requests: { memory: '2Gi' }, limits: { memory: '1Gi' } } },
    /a request must not exceed the limit/,
  ],
  [
    'more of a device than its limit',
    { resources: { requests: { 'example.org/gpu': '2' }, limits: { 'example.org/gpu': 1 } } },
    /a request must not exceed the limit/,
  ],
  [
    'more huge pages than their limit',
    { resources: { requests: { 'hugepages-2Mi': 2 ** 32 }, limits: { 'hugepages-2Mi': '2Gi' } } },
    /a request must not exceed the limit/,
  ],
  [
    'a request that is no quantity',
    { resources: { requests: { cpu: 'all' } } },
    /must be a quantity/,
  ],
  ['a negative request', { resources: { requests: { cpu: '-1' } } }, /must be a quantity/],
  ['a tiny memory limit', { resources: { limits: { memory: '64Mi' } } }, /at least 128Mi/],
  ['an unknown anti-affinity', { scheduling: { antiAffinity: 'Maybe' } }, /Unsupported value/],
  [
    'a spread without a topology key',
    {
      scheduling: {
        topologySpreadConstraints: [{ maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
      },
    },
    /topologyKey: Required value/,
  ],
  [
    'a label of ours',
    { podMetadata: { labels: { 'raftbase.io/role': 'leader' } } },
    /podMetadata\.labels must not contain/,
  ],
  [
    'a label the operator sets',
    { podMetadata: { labels: { 'app.kubernetes.io/name': 'mine' } } },
    /podMetadata\.labels must not contain/,
  ],
  [
    'a label of the StatefulSet controller',
    { podMetadata: { labels: { 'controller-revision-hash': 'x' } } },
    /podMetadata\.labels must not contain/,
  ],
  [
    'a label value with spaces',
    { podMetadata: { labels: { team: 'a b' } } },
    /invalid key or value/,
  ],
  [
    'a label key with spaces',
    { podMetadata: { labels: { 'my team': 'a' } } },
    /invalid key or value/,
  ],
  [
    'an annotation of ours',
    { podMetadata: { annotations: { 'raftbase.io/cluster-uid': 'x' } } },
    /podMetadata\.annotations has an invalid key/,
  ],
  [
    'an unknown Service type',
    { services: { client: { type: 'ExternalName' } } },
    /Unsupported value/,
  ],
  [
    'an annotation of ours on the Service',
    { services: { client: { annotations: { 'raftbase.io/applied': 'x' } } } },
    /are set by the operator/,
  ],
  [
    'a label of ours on a PodMonitor',
    { monitoring: { podMonitor: { labels: { 'raftbase.io/cluster': 'x' } } } },
    /spec\.monitoring labels must not contain keys of raftbase\.io/,
  ],
  [
    'what is no label on a PrometheusRule',
    { monitoring: { prometheusRule: { labels: { team: 'a b' } } } },
    /an invalid key or value/,
  ],
  ['an unknown budget', { disruption: { pdb: 'Maybe' } }, /Unsupported value/],
]
