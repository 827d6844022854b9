// Masks flags that may hold a password wherever a member displays its command line.

/** `raftbase etcd` accepts these. Every other flag takes a secret only as the path of a file. */
const SECRET = /^discovery(-(user|password|token|proxy|endpoints))?$/

/** `name` has no leading dashes. */
export function isSecretFlag(name: string): boolean {
  return SECRET.test(name)
}

/** Masks the values of secret flags, given as `--flag=value` or as `--flag value`. */
export function withoutSecrets(argv: readonly string[]): string[] {
  return argv.map((word, i) => {
    if (isSecret(argv[i - 1] ?? '')) return '***'
    const [flag = ''] = word.split('=', 1)
    return flag !== word && isSecret(flag) ? `${flag}=***` : word
  })
}

function isSecret(flag: string): boolean {
  return flag.startsWith('-') && isSecretFlag(flag.replace(/^--?/, ''))
}
