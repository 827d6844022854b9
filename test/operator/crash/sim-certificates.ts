// Simulates the certificates that a cluster's pods have mounted. Each kubelet delivers a changed
// Secret late, and an application's kubelet later still. All parties must be able to connect at
// every moment, with any mix of old and new files, and a signing key must never be lost. The
// operator is an ordinary client: a member that does not trust it does not respond.

import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import type { MemberResponse } from '../../../operator/src/member-client/member-client.ts'
import type { MemberTrust } from '../../../operator/src/member-client/trust.ts'
import type { FakeApiStore, StoredObject } from '../../support/fake-api-store.ts'
import { isRunning, type SimKubernetes } from './sim-kubernetes.ts'

/** The simulation has only this cluster. */
const [NAMESPACE, NAME] = ['prod', 'demo'] as const
/** The interval at which a kubelet refreshes a Secret. Each kubelet has a different one. */
const KUBELET_MS = 30_000
const KUBELET_STAGGER_MS = 6500
/** The refresh interval of an application's pod, which no CA rotation waits for. */
const APPLICATION_MS = 120_000

/** The parsed contents of one Secret. */
interface Files {
  readonly certificate: X509Certificate
  readonly fromMs: number
  readonly toMs: number
  readonly notAfter: string
  readonly sha256: string
  readonly trusts: readonly X509Certificate[]
  readonly trustedSha256: readonly string[]
  /** `trustedSha256` as one string. */
  readonly trustedText: string
  /** Caches whether another party trusts this certificate, by that party's `trustedText`. */
  readonly trustedBy: Map<string, boolean>
}

type Parse = (pem: string) => X509Certificate

interface Mount {
  readonly name: string
  readonly uses: readonly ('peer' | 'server')[]
  readonly files: Map<string, Files>
  readonly isMutual: boolean
  readonly everyMs: number
  nextLookMs: number
}

interface CaState {
  readonly owner: string
  readonly current: string
  readonly next: string | undefined
}

export class SimCertificates {
  readonly #store: FakeApiStore
  readonly #kubernetes: SimKubernetes
  /** The mounts by pod UID. */
  readonly #mounts = new Map<string, Mount>()
  /** The member of a lost pod keeps its certificates until it stops, which may be a turn later. */
  readonly #formerMounts = new Map<string, Mount>()
  readonly #application: Mount = {
    name: 'an application',
    uses: [],
    files: new Map(),
    isMutual: true,
    everyMs: APPLICATION_MS,
    nextLookMs: 0,
  }
  readonly #read = new Map<string, Files>()
  /** Caches parsed files by content, because the same certificates are presented repeatedly. */
  readonly #parsed = new Map<string, Map<string, Files>>()
  readonly #certificates = new Map<string, X509Certificate>()
  readonly #parse: Parse = (pem) => {
    const certificate = this.#certificates.get(pem) ?? new X509Certificate(pem)
    this.#certificates.set(pem, certificate)
    return certificate
  }
  readonly #named = new Map<string, boolean>()
  #ca: CaState | undefined
  #caVersion: string | undefined
  /** The invariant violations so far. */
  readonly violations: string[] = []
  /** True while an application mounts the client certificate that the operator issues. */
  hasApplication = true
  /** Returns true for a pod whose member has been removed, so that it is nobody's peer. */
  isRemoved: (pod: string) => boolean = () => false

  constructor(store: FakeApiStore, kubernetes: SimKubernetes) {
    this.#store = store
    this.#kubernetes = kubernetes
  }

  /** Lets the kubelets deliver changed Secrets. */
  step(nowMs: number): void {
    const pods = this.#kubernetes.pods().filter((pod) => isRunning(pod))
    for (const uid of this.#mounts.keys()) {
      if (pods.some(({ metadata }) => metadata.uid === uid)) continue
      this.#formerMounts.set(uid, this.#mounts.get(uid)!)
      this.#mounts.delete(uid)
    }
    for (const pod of pods) this.#look(this.#mountOf(pod), nowMs)
    const isSecured = [...this.#mounts.values()].some(({ uses }) => uses.includes('server'))
    if (isSecured && this.hasApplication) this.#look(this.#application, nowMs, 'client')
    else this.#application.files.clear()
  }

  /**
   * Checks that the files of all pods are compatible with each other. Call it after every change.
   */
  check(nowMs: number): void {
    this.#checkCa()
    const mounts = [...this.#mounts.values()].filter(({ name }) => !this.isRemoved(name))
    for (const one of mounts) {
      for (const other of mounts) {
        if (one !== other) this.#checkTrust(one, other, 'peer', nowMs)
      }
      const asked = one.files.get('server')
      const presented = this.#application.files.get('client')
      if (asked === undefined || presented === undefined) continue
      this.#holds(this.#isTrustedBy(asked, presented, nowMs), `an application trusts ${one.name}`)
      if (one.isMutual)
        this.#holds(this.#isTrustedBy(presented, asked, nowMs), `${one.name} an application`)
    }
  }

  /** The number of members that serve clients only over HTTPS. */
  get securedCount(): number {
    return [...this.#mounts.values()].filter(({ uses }) => uses.includes('server')).length
  }

  /** True if every member's pod has loaded the current contents of its Secrets. */
  get areInUse(): boolean {
    const mounts = this.#kubernetes
      .pods()
      .filter((pod) => !this.isRemoved(pod.metadata.name))
      .flatMap((pod) => this.#mounts.get(pod.metadata.uid) ?? [])
    return mounts.every(({ uses, files }) =>
      uses.every((use) => {
        const secret = this.#secret(`${NAME}-${use}-tls`)
        return secret !== undefined && files.get(use) === this.#filesIn(secret)
      }),
    )
  }

  /** True if a Secret holds a certificate in the last quarter of its validity. */
  isAging(nowMs: number): boolean {
    return ['peer', 'server'].some((use) => {
      const secret = this.#secret(`${NAME}-${use}-tls`)
      const files = secret && this.#filesIn(secret)
      return files !== undefined && 4 * (files.toMs - nowMs) < files.toMs - files.fromMs
    })
  }

  /** Returns the `tls` field of a member's status. */
  tlsOf(podUid: string): Status['tls'] {
    const mount = this.#mounts.get(podUid) ?? this.#formerMounts.get(podUid)
    if (mount === undefined || mount.uses.length === 0) return undefined
    const use = (name: 'peer' | 'server') => {
      const files = mount.files.get(name)
      if (files === undefined) return undefined
      const { sha256, notAfter } = files
      return { certificate: { sha256, notAfter }, trusts: [...files.trustedSha256] }
    }
    const [peer, client] = [use('peer'), use('server')]
    return { ...(peer === undefined ? {} : { peer }), ...(client === undefined ? {} : { client }) }
  }

  /**
   * Returns the TLS failure of an operator's request, if the member's listener or the operator
   * would reject it.
   */
  refusalOf(baseUrl: string, trust: MemberTrust, nowMs: number): MemberResponse | undefined {
    const url = new URL(baseUrl)
    const pod = this.#kubernetes.pods().find((one) => addressOf(one) === url.hostname)
    if (pod === undefined) return undefined
    const mount = this.#mountOf(pod)
    this.#look(mount, nowMs)
    const files = mount.files.get('server')
    const isSecure = url.protocol === 'https:'
    if (isSecure !== (files !== undefined)) return refused('another protocol')
    if (files === undefined) return undefined
    let presented: Files
    try {
      const { ca, cert, servername } = trust.of(url)
      presented = this.#filesOf(cert, ca)
      if (!this.#isNamed(files, servername)) return refused('another name')
    } catch (error) {
      return refused(String(error))
    }
    if (!this.#isTrustedBy(files, presented, nowMs))
      return refused('the operator does not trust the member')
    if (mount.isMutual && !this.#isTrustedBy(presented, files, nowMs))
      return refused('the member refuses it')
    return undefined
  }

  #mountOf(pod: StoredObject): Mount {
    const { uid, name } = pod.metadata
    let mount = this.#mounts.get(uid)
    if (mount !== undefined) return mount
    const args = argumentsOf(pod)
    const has = (flag: string): boolean => args.some((one) => one.startsWith(`${flag}=`))
    mount = {
      name,
      uses: [
        ...(has('-peer-cert-file') ? ['peer' as const] : []),
        ...(has('-cert-file') ? ['server' as const] : []),
      ],
      files: new Map(),
      isMutual: has('-trusted-ca-file'),
      everyMs: KUBELET_MS + KUBELET_STAGGER_MS * Number(name.split('-').at(-1)),
      nextLookMs: 0,
    }
    this.#mounts.set(uid, mount)
    return mount
  }

  #look(mount: Mount, nowMs: number, ...others: readonly string[]): void {
    if (nowMs < mount.nextLookMs) return
    mount.nextLookMs = nowMs + mount.everyMs
    for (const use of [...mount.uses, ...others]) {
      const secret = this.#secret(`${NAME}-${use}-tls`)
      if (secret === undefined) continue
      const files = this.#filesIn(secret)
      if (files !== undefined) mount.files.set(use, files)
    }
  }

  #checkTrust(one: Mount, other: Mount, use: 'peer', nowMs: number): void {
    const [presented, trusting] = [one.files.get(use), other.files.get(use)]
    if (presented === undefined || trusting === undefined) {
      // A pod does not start without the Secrets of its template.
      const lacks = [one, other].find(({ uses, files }) => uses.includes(use) && !files.has(use))
      this.#holds(lacks === undefined, `${lacks?.name} has its certificate`)
      return
    }
    this.#holds(
      this.#isTrustedBy(presented, trusting, nowMs),
      `${other.name} trusts its peer ${one.name}`,
    )
  }

  /**
   * Checks that a signing key stays while it is needed: the current key remains, or the next CA's
   * replaces it.
   */
  #checkCa(): void {
    const secret = this.#secret(`${NAME}-ca`)
    if (secret === undefined) {
      this.#ca = undefined
      return
    }
    if (secret.metadata.resourceVersion === this.#caVersion) return
    this.#caVersion = secret.metadata.resourceVersion
    const owners = (secret.metadata['ownerReferences'] ?? []) as unknown as { uid: string }[]
    const current = pairIn(secret, 'tls', this.#parse)
    const next = pairIn(secret, 'next', this.#parse)
    const owner = owners[0]?.uid ?? ''
    const before = this.#ca?.owner === owner ? this.#ca : undefined
    this.#holds(current !== undefined, 'the authority has its key')
    if (current === undefined) return
    if (before !== undefined && before.current !== current) {
      this.#holds(before.next === current, 'only the next authority takes the place of the current')
      const previous = textIn(secret, 'previous.crt')
      this.#holds(
        previous !== undefined && keyOf(this.#parse(previous)) === before.current,
        'the authority before stays trusted',
      )
    } else if (before?.next !== undefined) {
      this.#holds(next === before.next, 'the next authority stays until it signs')
    }
    this.#ca = { owner, current, next }
  }

  #isTrustedBy(presented: Files, trusting: Files, nowMs: number): boolean {
    if (nowMs < presented.fromMs || nowMs > presented.toMs) return false
    let met = presented.trustedBy.get(trusting.trustedText)
    if (met === undefined) {
      met = trusting.trusts.some(
        (authority) =>
          presented.certificate.checkIssued(authority) &&
          presented.certificate.verify(authority.publicKey),
      )
      presented.trustedBy.set(trusting.trustedText, met)
    }
    return met
  }

  #filesIn(secret: StoredObject): Files | undefined {
    const version = `${secret.metadata.name} ${secret.metadata.resourceVersion}`
    const known = this.#read.get(version)
    if (known !== undefined) return known
    if (pairIn(secret, 'tls', this.#parse) === undefined) {
      this.#holds(false, `${secret.metadata.name} holds a certificate and its key`)
      return undefined
    }
    const files = this.#filesOf(textIn(secret, 'tls.crt') ?? '', textIn(secret, 'ca.crt') ?? '')
    this.#read.set(version, files)
    return files
  }

  #filesOf(certificate: string, caBundle: string): Files {
    const known = this.#parsed.get(certificate) ?? new Map<string, Files>()
    const files = known.get(caBundle) ?? filesOf(certificate, caBundle, this.#parse)
    this.#parsed.set(certificate, known.set(caBundle, files))
    return files
  }

  #isNamed({ certificate, sha256 }: Files, name: string): boolean {
    const key = `${sha256} ${name}`
    const isNamed = this.#named.get(key) ?? certificate.checkHost(name) !== undefined
    this.#named.set(key, isNamed)
    return isNamed
  }

  #secret(name: string): StoredObject | undefined {
    return this.#store.find({ collection: 'v1/secrets', namespace: NAMESPACE, name })
  }

  #holds(fact: boolean, what: string): void {
    if (!fact) this.violations.push(`not so: ${what}`)
  }
}

function refused(detail: string): MemberResponse {
  return { kind: 'silent', reason: 'failed', detail }
}

export function argumentsOf(pod: StoredObject): readonly string[] {
  type Container = { args?: string[]; env?: { name: string; value?: string }[] }
  const [own] = (pod['spec'] as unknown as { containers: readonly Container[] }).containers
  const ofProgram = own?.env?.find(({ name }) => name === 'RAFTCLUSTER_MEMBER_ARGS')?.value
  return ofProgram === undefined ? (own?.args ?? []) : (JSON.parse(ofProgram) as string[])
}

function addressOf(pod: StoredObject): string | undefined {
  return (pod['status'] as { podIP?: string } | undefined)?.podIP
}

function filesOf(certificate: string, caBundle: string, parse: Parse): Files {
  const blocks = caBundle.match(/-----BEGIN[^-]*-----[^-]*-----END[^-]*-----\n?/g) ?? []
  const trusts = blocks.map(parse)
  const trustedSha256 = trusts.map(sha256Of)
  const own = parse(certificate)
  return {
    certificate: own,
    fromMs: own.validFromDate.getTime(),
    toMs: own.validToDate.getTime(),
    notAfter: own.validToDate.toISOString(),
    sha256: sha256Of(own),
    trusts,
    trustedSha256,
    trustedText: trustedSha256.join(),
    trustedBy: new Map(),
  }
}

/** Identifies a certificate's key and subject, if the Secret also holds its private key. */
function pairIn(secret: StoredObject, field: 'tls' | 'next', parse: Parse): string | undefined {
  const [certificate, key] = [textIn(secret, `${field}.crt`), textIn(secret, `${field}.key`)]
  if (certificate === undefined || key === undefined) return undefined
  const parsed = parse(certificate)
  return parsed.checkPrivateKey(createPrivateKey(key)) ? keyOf(parsed) : undefined
}

function keyOf({ subject, publicKey }: X509Certificate): string {
  return `${subject} ${publicKey.export({ type: 'spki', format: 'der' }).toString('hex')}`
}

function textIn(secret: StoredObject, field: string): string | undefined {
  const value = (secret['data'] as Record<string, string> | undefined)?.[field]
  return value === undefined ? undefined : Buffer.from(value, 'base64').toString('utf8')
}

export function sha256Of(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(':', '').toLowerCase()
}
