// Finds the text from which a test file names its tests. It reads the syntax tree, so a comment or
// a string in a test's body never counts.

import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

/** Returns the literal parts of titles and the rows of tables, except those of skipped tests. */
export function titlesOf(path: string, text: string): readonly string[] {
  const { program, errors } = parseSync(path, text)
  if (errors.length > 0) throw new Error(`cannot parse ${path}: ${errors[0]!.message}`)
  const titles: string[] = []
  const naming: ESTree.Span[] = []
  const skipped: ESTree.Span[] = []
  const add = (node: ESTree.Span, value: string): void => {
    const contains = ({ start, end }: ESTree.Span) => start <= node.start && node.end <= end
    if (naming.some(contains) && !skipped.some(contains)) titles.push(value)
  }
  new Visitor({
    CallExpression(call) {
      const [root, ...modifiers] = namesIn(call.callee)
      if (root !== 'test' && root !== 'describe') return
      if (modifiers.includes('skip') || modifiers.includes('todo')) skipped.push(call)
      else naming.push(...call.arguments.slice(0, 1))
    },
    Literal: (node) => add(node, String(node.value)),
    TemplateElement: (node) => add(node, node.value.raw),
  }).visit(program)
  return titles
}

/** For example, `test.each(rows)` gives `test` and `each`. */
function namesIn(callee: ESTree.Expression): readonly string[] {
  if (callee.type === 'Identifier') return [callee.name]
  if (callee.type === 'CallExpression') return namesIn(callee.callee)
  if (callee.type !== 'MemberExpression' || callee.property.type !== 'Identifier') return []
  return [...namesIn(callee.object), callee.property.name]
}
