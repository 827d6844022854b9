/** Converts this process's member flags to options of `startMember`, so ProcessCluster can run it. */
export function optionsFromFlags(): Record<string, string | undefined> {
  const settings = process.argv.slice(2).map((flag) => {
    const [, name, value] = /^-([^=]+)=(.*)$/.exec(flag)!
    return [name!.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()), value] as const
  })
  return Object.fromEntries(settings)
}
