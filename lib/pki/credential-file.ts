// Reads certificates, keys and revocation lists in the forms that users, openssl and Windows
// produce: PEM with surrounding text or missing line ends, UTF-16, base64 of PEM, DER and PKCS #7.
// Nothing is skipped silently. Damaged parts and parts of other kinds are reported with a remedy.

import { Buffer } from 'node:buffer'
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { decodeText } from '../config/text-file.ts'
import { type DerKind, kindOfDer, withinPkcs7 } from './der-kind.ts'

export interface CredentialFile {
  readonly certificates: readonly X509Certificate[]
  readonly keys: readonly KeyObject[]
  /** The DER encoding of each list. */
  readonly revocationLists: readonly Buffer[]
  /** The parts that are damaged or of other kinds. */
  readonly others: readonly OtherPart[]
}

export type Part = 'certificate' | 'key' | 'revocationList'

interface OtherPart {
  /** The kind that this part was meant to be, or undefined if it could be any. */
  readonly part: Part | undefined
  /** True if the part is damaged, and false if it is intact but of an unusable kind. */
  readonly isDamage: boolean
  /** Follows the file's name, and includes a remedy: "has an encrypted private key: …". */
  readonly reason: string
}

interface Found {
  readonly certificates: X509Certificate[]
  readonly keys: KeyObject[]
  readonly revocationLists: Buffer[]
  readonly others: OtherPart[]
}

/** `file` is the user's name for the file, which appears in suggested commands. Never throws. */
export function readCredentials(bytes: Uint8Array, file: string): CredentialFile {
  const found: Found = { certificates: [], keys: [], revocationLists: [], others: [] }
  readInto(found, { bytes: Buffer.from(bytes), file, isInside: false })
  return found
}

interface Source {
  readonly bytes: Buffer
  readonly file: string
  /** True if the bytes were decoded from a file that is entirely base64. */
  readonly isInside: boolean
}

function readInto(found: Found, source: Source): void {
  const { bytes, file } = source
  const kind = kindOfDer(bytes)
  if (kind !== undefined) {
    addDer(found, { der: bytes, kind, file, where: '' })
    return
  }
  const decoded = decodeText(bytes)
  // The parts are ASCII, but the text around them may be in any code page.
  const text = decoded.ok ? decoded.text : bytes.toString('latin1')
  if (text.trim() === '') {
    add(found, { isDamage: true, reason: 'is empty' })
    return
  }
  const isPem = readPem(found, text, file)
  if (isPem || source.isInside) return
  const inner = base64Of(text)
  if (inner !== undefined) readInto(found, { ...source, bytes: inner, isInside: true })
  else if (hasHeader(bytes, JAVA_KEY_STORE)) add(found, { reason: javaKeyStore(file) })
  else if (hasHeader(bytes, LONG_DER)) add(found, { isDamage: true, reason: CUT_SHORT })
}

const JAVA_KEY_STORE = [0xfe, 0xed, 0xfe, 0xed]
/** The header of a DER sequence above 255 bytes, which covers everything here except short keys. */
const LONG_DER = [0x30, 0x82]
const CUT_SHORT = 'is damaged or truncated: copy it again from its source'

function hasHeader(bytes: Buffer, header: readonly number[]): boolean {
  return header.every((byte, i) => bytes[i] === byte)
}

const MARK = /-----[ \t]*(BEGIN|END)[ \t]+([A-Z0-9 ]*[A-Z0-9])[ \t]*-----/g
/** Matches a BEGIN line with too few hyphens, or with dashes that an editor substituted. */
const ALMOST_MARK = /[-–—]\s*BEGIN [A-Z0-9 ]+/

/** Returns true if the text is PEM. */
function readPem(found: Found, text: string, file: string): boolean {
  const marks = [...text.matchAll(MARK)]
  let open: { readonly label: string; readonly start: number; readonly where: string } | undefined
  const unpaired = (mark: string, label: string, where: string): void => {
    const reason = `is truncated: ${mark} ${label}${where} is unmatched; copy it again`
    add(found, { part: partOf(label), isDamage: true, reason })
  }
  for (const { 0: whole, 1: mark, 2: label = '', index } of marks) {
    const where = ` in line ${text.slice(0, index).split(/\r\n|\r|\n/).length}`
    const isClosed = mark === 'END' && open?.label === label
    if (isClosed) addPart(found, { ...open!, body: text.slice(open!.start, index), file })
    else if (open !== undefined) unpaired('BEGIN', open.label, open.where)
    else if (mark === 'END') unpaired('END', label, where)
    open = mark === 'BEGIN' ? { label, start: index + whole.length, where } : undefined
  }
  if (open !== undefined) unpaired('BEGIN', open.label, open.where)
  if (marks.length > 0 || !ALMOST_MARK.test(text)) return marks.length > 0
  const reason = 'has a BEGIN without five hyphens (-----) on either side: copy it again as text'
  add(found, { isDamage: true, reason })
  return true
}

interface PemPart {
  readonly label: string
  readonly body: string
  readonly file: string
  /** The location for messages, such as " in line 3". */
  readonly where: string
}

function addPart(found: Found, { label, body, file, where }: PemPart): void {
  const part = partOf(label)
  if (/^\s*Proc-Type:.*ENCRYPTED/m.test(body)) {
    add(found, { part, reason: encryptedKey(file) })
    return
  }
  if (label === 'OPENSSH PRIVATE KEY') {
    add(found, { part, reason: OPENSSH_KEY })
    return
  }
  const der = base64Of(body)
  const kind = der === undefined ? undefined : kindOfDer(der)
  if (der !== undefined && kind !== undefined) addDer(found, { der, kind, file, where })
  else if (part !== undefined) add(found, { part, isDamage: true, reason: damageOf(label, where) })
}

const OPENSSH_KEY =
  'has a private key in the format of OpenSSH: convert a copy of it (ssh-keygen -p -m PEM -f COPY) and use that'

/** Returns undefined for other labels, such as the curve parameters that precede a key. */
function partOf(label: string): Part | undefined {
  if (label.includes('PRIVATE KEY')) return 'key'
  if (label.includes('CRL')) return 'revocationList'
  return /CERTIFICATE|PKCS7|CMS/.test(label) ? 'certificate' : undefined
}

function damageOf(label: string, where: string): string {
  return `has a damaged part (${label}${where}): copy it again from its source`
}

/**
 * Decodes base64, or returns undefined if it has other characters. It ignores a literal `\n`, which
 * users paste from JSON and variables.
 */
function base64Of(text: string): Buffer | undefined {
  const digits = text.replace(/\\[rn]|\s/g, '')
  return /^[A-Za-z0-9+/]{16,}={0,2}$/.test(digits) ? Buffer.from(digits, 'base64') : undefined
}

interface DerPart {
  readonly der: Buffer
  readonly kind: DerKind
  readonly file: string
  readonly where: string
}

function addDer(found: Found, part: DerPart): void {
  const { der, kind, file, where } = part
  try {
    switch (kind) {
      case 'certificate':
        found.certificates.push(new X509Certificate(der))
        return
      case 'pkcs8':
      case 'pkcs1':
      case 'sec1':
        found.keys.push(createPrivateKey({ key: der, format: 'der', type: kind }))
        return
      case 'revocationList':
        found.revocationLists.push(der)
        return
      case 'pkcs7':
        for (const inner of withinPkcs7(der)) addDer(found, { ...part, ...inner })
        return
      default:
        add(found, OTHERS[kind](file))
    }
  } catch {
    // OpenSSL's message would not help a user who has copied a file.
    add(found, { part: PARTS[kind], isDamage: true, reason: damageOf(PARTS[kind] ?? kind, where) })
  }
}

type UsableKind = 'certificate' | 'revocationList' | 'pkcs7' | 'pkcs8' | 'pkcs1' | 'sec1'

const PARTS: Readonly<Partial<Record<DerKind, Part>>> = {
  certificate: 'certificate',
  pkcs7: 'certificate',
  revocationList: 'revocationList',
  pkcs8: 'key',
  pkcs1: 'key',
  sec1: 'key',
}

const OTHERS: Readonly<
  Record<Exclude<DerKind, UsableKind>, (file: string) => Partial<OtherPart> & { reason: string }>
> = {
  encryptedKey: (file) => ({ part: 'key', reason: encryptedKey(file) }),
  pkcs12: (file) => ({ reason: pkcs12(file) }),
  publicKey: () => ({ part: 'key', reason: 'has a public key: use the private one' }),
  request: () => ({
    part: 'certificate',
    reason: 'has a certificate request: use the certificate that the CA issued for it',
  }),
}

function add(found: Found, other: Partial<OtherPart> & { readonly reason: string }): void {
  found.others.push({ part: undefined, isDamage: false, ...other })
}

function encryptedKey(file: string): string {
  const made = `${stemOf(file)}-open.key`
  return `has an encrypted private key, which needs its passphrase: decrypt it (openssl pkey -in ${quoted(file)} -out ${quoted(made)}) and use that`
}

function pkcs12(file: string): string {
  const made = file.endsWith('.pem') ? `${stemOf(file)}-open.pem` : `${stemOf(file)}.pem`
  return `is a PKCS #12 file (.pfx, .p12): convert it (openssl pkcs12 -in ${quoted(file)} -nodes -out ${quoted(made)}; with -legacy if that fails) and use that, for certificate and key alike`
}

function javaKeyStore(file: string): string {
  const [container, made] = ['.p12', '.pem'].map((end) => quoted(stemOf(file) + end))
  const first = `keytool -importkeystore -srckeystore ${quoted(file)} -destkeystore ${container} -deststoretype pkcs12`
  const then = `openssl pkcs12 -in ${container} -nodes -out ${made}`
  return `is a Java keystore: convert it (${first}; ${then}) and use the result`
}

function stemOf(file: string): string {
  return file.replace(/(?<=[^/])\.[A-Za-z0-9]+$/, '')
}

/** Quotes a file name as one shell word. */
function quoted(file: string): string {
  return /^[\w@%+=:,./-]+$/.test(file) ? file : `'${file.replaceAll("'", `'\\''`)}'`
}
