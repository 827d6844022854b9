// Tests hand-written JSON, and the messages for text that cannot be parsed.

import { describe, expect, test } from 'vitest'
import { parseJson } from '../../../lib/config/json-text.ts'

const MEANT = { name: 'n1', 'client-url': ['http://127.0.0.1:2379'], 'auto-tls': true, size: 1.5 }

describe('JSON is parsed leniently', () => {
  test.each([
    ['as it should be', JSON.stringify(MEANT)],
    ['with the marks of Markdown around it', `\`\`\`json\n${JSON.stringify(MEANT)}\n\`\`\`\n`],
    [
      'with a comma behind each last item',
      '{"name": "n1", "client-url": ["http://127.0.0.1:2379",], "auto-tls": true, "size": 1.5,\r\n}\r\n',
    ],
    [
      'with the quotes and spaces of a word processor',
      '{\u00A0“name”: “n1”, „client-url“: [“http://127.0.0.1:2379”], “auto-tls”: True, “size”: 1.5}',
    ],
  ])('%s', (_, text) => {
    expect(parseJson(text)).toEqual({ ok: true, value: MEANT })
  })

  test('many siblings do not count as nesting', () => {
    const list = Array.from({ length: 100 }, (_, i) => ({ i: [i] }))
    expect(parseJson(`${JSON.stringify(list).slice(0, -1)},]`)).toEqual({ ok: true, value: list })
  })

  test('escapes, tabs and quotes in a string are preserved', () => {
    const text = '{"a": "\\u00fc \\"x\\" \\\\", "b": “say "hi"\t”, "__proto__": 1,}'
    const read = parseJson(text)
    const expected: [string, unknown][] = [
      ['a', 'ü "x" \\'],
      ['b', 'say "hi"\t'],
      ['__proto__', 1],
    ]
    expect(read.ok && Object.entries(read.value as object)).toEqual(expected)
  })
})

describe('a syntax error is reported with its line', () => {
  test.each([
    ['', 'it is empty'],
    ['# ours\nname: n1\n', 'it looks like YAML or like a file of variables; JSON begins with {'],
    ['{\n"name": "n1"\n"size": 3}', 'line 3 has no comma before "size"'],
    ['{\n"name": n1}', 'line 2 has n1 where a value is expected: put strings in "quotes"'],
    ['{"name": "n1"', 'the } for line 1 is missing'],
    ['{"name": "n1}', 'line 1 has a string without a closing quote'],
    ["{'name': 'n1'}", `line 1 has 'name' where a name in "quotes" is expected`],
    ['{"name" "n1"}', 'line 1 has no : after "name"'],
    ['{"a": "C:\\data"}', 'line 1 has a \\ in "C:\\data": write \\\\ for a literal backslash'],
    ['{\n// ours\n"name": "n1"}', 'line 2 has a comment, which JSON does not allow: remove it'],
    ['{"name": "n1", "name": "n2",}', 'line 1 has "name" again'],
    ['{"name": "n1"}}', 'line 1 has } after the end'],
    ['{"name": "n1",,}', 'line 1 has , where a name in "quotes" is expected'],
    ['[1,,2]', 'line 1 has , where a value is expected: put strings in "quotes"'],
    ['['.repeat(100_000), 'line 1 is nested too deeply'],
  ])('%j', (text, reason) => {
    expect(parseJson(text)).toEqual({ ok: false, reason: `is not JSON: ${reason}` })
  })
})
