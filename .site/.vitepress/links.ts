// Converts the manual's links to those of the site, and checks the links of the finished site.

import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))
export const DOCS = join(ROOT, 'docs')
export const repositoryUrl = process.env.REPOSITORY_URL

/**
 * Converts a link of `page`. A link to anything but a page leads to the repository, which is this
 * clone unless REPOSITORY_URL is set. Throws if the linked file does not exist.
 */
export function siteLink(link: string, page = 'README.md'): string {
  if (/^(?:[a-z]+:|#)/.test(link)) return link
  const [file = '', anchor = ''] = link.split(/(?=#)/)
  const target = join(DOCS, dirname(page), file)
  if (!existsSync(target)) throw new Error(`docs/${page} links ${link}, which does not exist`)
  if (target.startsWith(`${DOCS}/`) && target.endsWith('.md')) {
    return `/${relative(DOCS, target).replace(/^README\.md$/, 'index.md')}${anchor}`
  }
  if (!repositoryUrl) return pathToFileURL(target).href
  return `${repositoryUrl}/blob/${process.env.TAG || 'HEAD'}/${relative(ROOT, target)}${anchor}`
}

/** Throws if a link within the site leads to no page, or to no anchor on it. */
export function checkLinks(directory: string, base: string): void {
  const pages = new Map(
    globSync('**/*.html', { cwd: directory }).map((path) => [
      base + path,
      readFileSync(join(directory, path), 'utf8'),
    ]),
  )
  const dead = [...pages].flatMap(([path, html]) =>
    [...html.matchAll(/<a [^>]*?href="(?![a-z]+:)([^"]+)"/g)].flatMap(([, link]) => {
      const { pathname, hash } = new URL(link!, `file://${path}`)
      const target = pages.get(pathname.replace(/\/$/, '/index.html'))
      const id = hash && ` id="${decodeURIComponent(hash.slice(1))}"`
      return target?.includes(id) ? [] : [`${path} links ${link}`]
    }),
  )
  if (dead.length > 0) throw new Error(`the site has dead links:\n${dead.join('\n')}`)
}
