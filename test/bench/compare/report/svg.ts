// Defines the elements and colours of the charts. A chart follows the reader's light or dark
// scheme, and has its own background so that it stays legible on a page with the other scheme.

const LIGHT = `--paper:#fff;--ink:#1f2328;--faint:#59636e;--grid:#d8dee4;--good:#0969da;--bad:#cf222e`
const DARK = `--paper:#0d1117;--ink:#e6edf3;--faint:#9198a1;--grid:#30363d;--good:#4493f8;--bad:#ff7b72`

const STYLE = `svg{${LIGHT};color:var(--ink);font:13px system-ui,sans-serif}
@media (prefers-color-scheme:dark){svg{${DARK}}}
text,rect{fill:currentColor}
line{stroke:currentColor;fill:none}
${['paper', 'ink', 'faint', 'grid', 'good', 'bad'].map((name) => `.${name}{color:var(--${name})}`).join('')}
.title{font-size:16px;font-weight:600}.strong{font-weight:600}`

type Attributes = Readonly<Record<string, string | number>>

export function element(name: string, attributes: Attributes, content = ''): string {
  const pairs = Object.entries(attributes).map(([key, value]) => {
    return `${key}="${typeof value === 'number' ? Number(value.toFixed(1)) : escape(value)}"`
  })
  return `<${name} ${pairs.join(' ')}${content === '' ? '/>' : `>${content}</${name}>`}`
}

export function text(content: string, attributes: Attributes): string {
  return element('text', attributes, escape(content))
}

export function document(
  frame: { readonly title: string; readonly width: number; readonly height: number },
  elements: readonly string[],
): string {
  const { title, width, height } = frame
  const content = [
    `<title>${escape(title)}</title>`,
    `<style>${STYLE}</style>`,
    element('rect', { width, height, class: 'paper' }),
    text(title, { x: 16, y: 28, class: 'title' }),
    ...elements,
  ]
  const viewBox = `0 0 ${width} ${height}`
  const attributes = { xmlns: 'http://www.w3.org/2000/svg', role: 'img', width, height, viewBox }
  return `${element('svg', attributes, `\n${content.join('\n')}\n`)}\n`
}

function escape(content: string): string {
  return content.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;')
}
