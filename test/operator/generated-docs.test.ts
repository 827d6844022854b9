// Checks the parts of the manual that come from the chart and from the plugin's help. With
// UPDATE_GOLDEN=1, which `make generate` sets, the test rewrites them.

import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import type { Command } from '../../operator/plugin/command.ts'
import { permissionsOf } from '../../operator/plugin/help.ts'
import { COMMANDS } from '../../operator/plugin/main.ts'
import { shellHelp } from '../../operator/plugin/shell/statement.ts'

/** Maps the name in a part's opening comment to its paragraphs. */
type Parts = Readonly<Record<string, readonly string[]>>

interface Alert {
  readonly alert: string
  readonly for: string
  readonly labels: { readonly severity: string }
  readonly annotations: { readonly summary: string; readonly description: string }
}

const ROOT = new URL('../../', import.meta.url)
const PART = /<!-- begin generated (\S+) -->.*?<!-- end generated -->/gs
/** Matches an RBAC rule of the chart together with the comment that gives its purpose. */
const RBAC_RULE =
  /\{\{\/\* (.+) \*\/ -\}\}\n- apiGroups: \[(.+)\]\n +resources: \[(.+)\]\n +verbs: \[(.+)\]/g

function readChart(path: string): string {
  return readFileSync(new URL(`charts/raftbase-operator/${path}`, ROOT), 'utf8')
}

function codeBlock(language: string, lines: readonly string[]): string {
  return [`\`\`\`${language}`, ...lines, '```'].join('\n')
}

function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [header, header.map(() => '---'), ...rows]
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function chartParts(): Parts {
  const helpers = readChart('templates/_helpers.tpl')
  const rows = Array.from(helpers.matchAll(RBAC_RULE), ([, purpose, groups, resources, verbs]) => [
    groups!.replace('""', 'core'),
    resources!.replaceAll(/\{\{.*?\}\}/g, ''),
    verbs!,
    purpose!,
  ])
  expect(rows, 'each RBAC rule needs a comment').toHaveLength(helpers.match(/apiGroups:/g)!.length)
  // The first two lines of the values only refer to the manual.
  const values = readChart('values.yaml').trimEnd().split('\n').slice(2)
  return {
    'values.yaml': [codeBlock('yaml', values)],
    '_helpers.tpl': [table(['API group', 'Resources', 'Verbs', 'Purpose'], rows)],
  }
}

function commandPart(command: Command): readonly string[] {
  const examples = command.examples.map((example) => `kubectl raftbase ${command.name} ${example}`)
  const flags = command.flags.map(({ name, short, value, choices, help }) => {
    const argument = value === undefined ? '' : ` ${choices?.join('\\|') ?? value}`
    return [`\`${short === undefined ? '' : `-${short}, `}--${name}${argument}\``, help]
  })
  return [
    codeBlock('sh', examples),
    command.description,
    table(['Flag', 'Description'], flags),
    `Required permissions: ${permissionsOf(command)}.`,
  ]
}

function pluginParts(): Parts {
  return {
    ...Object.fromEntries(COMMANDS.map((command) => [command.name, commandPart(command)])),
    'shell-help': [codeBlock('text', shellHelp())],
  }
}

function alertPart({ for: duration, labels, annotations }: Alert): readonly string[] {
  const text = `${annotations.summary}. ${annotations.description}`
    .split(/(?<=\.) /)
    // A sentence about the measured value makes sense only in an alert that fires.
    .filter((sentence) => !sentence.includes('$value'))
    .join(' ')
    .replaceAll(/\{\{ \$labels\.namespace \}\}\/\{\{.*?\}\}/g, 'NAME')
    .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, '*$1*')
  return [`> **${labels.severity}, after ${duration}:** ${text}`]
}

function alertParts(): Parts {
  const { groups } = parse(readChart('files/alerts.yaml')) as { groups: { rules: Alert[] }[] }
  const alerts = groups.flatMap(({ rules }) => rules)
  return Object.fromEntries(alerts.map((rule) => [rule.alert, alertPart(rule)]))
}

test.each([
  ['docs/kubernetes/operator-install.md', chartParts],
  ['docs/reference/kubectl-plugin.md', pluginParts],
  ['docs/alerts.md', alertParts],
])('%s has the parts that make generate writes', (page, generate) => {
  const [path, parts] = [new URL(page, ROOT), generate()]
  const text = readFileSync(path, 'utf8')
  const names = Array.from(text.matchAll(PART), ([, name]) => name!)
  expect(names.toSorted()).toEqual(Object.keys(parts).toSorted())
  const current = text.replaceAll(PART, (_, name: string) =>
    [`<!-- begin generated ${name} -->`, ...parts[name]!, '<!-- end generated -->'].join('\n\n'),
  )
  if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(path, current)
  expect(readFileSync(path, 'utf8')).toBe(current)
})
