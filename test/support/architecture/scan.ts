// Parses a TypeScript source for the architecture rules, which look at its imports and at the names
// in its code.

import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

/** One import, re-export or dynamic import. */
export interface ImportReference {
  readonly specifier: string
  /** 1-based. */
  readonly line: number
  /** True if the import disappears when types are erased. */
  readonly typeOnly: boolean
  readonly kind: 'import' | 'export' | 'dynamic'
  /**
   * The imported names, as the module exports them. `*` stands for a namespace or for all exports.
   * The list is empty for a side-effect import.
   */
  readonly names: readonly string[]
}

export interface SourceFile {
  /** Relative to the repository, with forward slashes. */
  readonly path: string
  readonly text: string
  /**
   * `text` with comments and the contents of string, template and regular expression literals
   * replaced by spaces.
   */
  readonly code: string
  readonly imports: readonly ImportReference[]
}

type Clause = Omit<ImportReference, 'specifier' | 'line'>

const DYNAMIC: Clause = { kind: 'dynamic', names: ['*'], typeOnly: false }

export function scanSource(path: string, text: string): SourceFile {
  const { program, comments, errors } = parseSync(path, text)
  if (errors.length > 0) throw new Error(`cannot parse ${path}: ${errors[0]!.message}`)
  const hidden: ESTree.Span[] = [...comments]
  const imports: ImportReference[] = []
  const add = (node: ESTree.Span, source: ESTree.Node | null | undefined, clause: Clause): void => {
    if (source?.type !== 'Literal') return
    imports.push({ specifier: String(source.value), line: lineAt(text, node.start), ...clause })
  }
  new Visitor({
    Literal({ start, raw }) {
      if (!/^['"/]/.test(raw!)) return
      hidden.push({ start: start + 1, end: start + raw!.lastIndexOf(raw![0]!) })
    },
    TemplateElement({ start, end, tail }) {
      hidden.push({ start: start + 1, end: end - (tail ? 1 : 2) })
    },
    ImportDeclaration: (node) => add(node, node.source, clauseOf('import', node)),
    ExportNamedDeclaration: (node) => add(node, node.source, clauseOf('export', node)),
    ExportAllDeclaration: (node) =>
      add(node, node.source, { kind: 'export', names: ['*'], typeOnly: isType(node) }),
    ImportExpression: (node) => add(node, node.source, DYNAMIC),
    TSImportType: (node) => add(node, node.source, { ...DYNAMIC, typeOnly: true }),
    CallExpression(node) {
      if (nameOf(node.callee) === 'require') add(node, node.arguments[0], DYNAMIC)
    },
  }).visit(program)
  return { path, text, code: blank(text, hidden), imports }
}

/** 1-based line of an offset. */
export function lineAt(text: string, offset: number): number {
  let line = 1
  for (let i = text.indexOf('\n'); i !== -1 && i < offset; i = text.indexOf('\n', i + 1)) line++
  return line
}

function blank(text: string, spans: readonly ESTree.Span[]): string {
  let code = ''
  for (const { start, end } of spans.toSorted((a, b) => a.start - b.start)) {
    code += text.slice(code.length, start) + text.slice(start, end).replaceAll(/[^\n]/g, ' ')
  }
  return code + text.slice(code.length)
}

function clauseOf(
  kind: Clause['kind'],
  node: ESTree.ImportDeclaration | ESTree.ExportNamedDeclaration,
): Clause {
  const names = node.specifiers.map((one) => {
    if (one.type === 'ImportNamespaceSpecifier') return '*'
    if (one.type === 'ImportDefaultSpecifier') return 'default'
    return nameOf(one.type === 'ImportSpecifier' ? one.imported : one.local)
  })
  const isEachType = names.length > 0 && node.specifiers.every(isType)
  return { kind, names, typeOnly: isType(node) || isEachType }
}

function isType(node: ESTree.Node): boolean {
  if ('importKind' in node) return node.importKind === 'type'
  return 'exportKind' in node && node.exportKind === 'type'
}

function nameOf(node: ESTree.Node): string {
  return node.type === 'Identifier' ? node.name : ''
}
