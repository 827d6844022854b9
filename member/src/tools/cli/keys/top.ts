// `raftbase top` prints the largest and the busiest prefixes. One endpoint is enough, because the
// member that responds adds the load of its peers to its own.

import { Buffer } from 'node:buffer'
import { integerIn } from '../../../config/setting-values.ts'
import { unescapeKey } from '../../../server/display/bytes.ts'
import { formatShare, type UsageTable, usageTables } from '../../../server/display/reports.ts'
import type { Usage } from '../../../wire/rest-contract.ts'
import { runClientCommand } from '../client/command.ts'
import type { Command } from '../command.ts'
import { readNewRoute } from './keys.ts'
import { renderTable } from '../output/table.ts'

/** Returns the exit code. */
export function runTop(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags) => ({
      // A row of the table can be pasted as it is.
      prefix: unescapeKey((flags.words[0] ?? '').replace(/\*$/, '')),
      limit: flags.read('limit', 15, integerIn(1, 100)),
    }),
    run: async (cluster, { prefix, limit }) => {
      const encoded = encodeURIComponent(Buffer.from(prefix).toString('base64'))
      // The member ends its scan as soon as this command gives up.
      const path = `/v1/usage?prefixBase64=${encoded}&limit=${limit}&timeout=1m`
      const usage = (await readNewRoute(cluster, path)) as Usage
      return { json: usage, text: usageTables(usage).map(render).join('\n') }
    },
  })
}

function render({ title, columns, rows, notes }: UsageTable): string {
  const headings = [title, 'Share', ...columns].map((heading) => heading.toUpperCase())
  const lines = rows.map(({ name, share, cells }) => [name, formatShare(share), ...cells])
  return `${rows.length === 0 ? '' : renderTable(headings, lines)}${notes.map((note) => `${note}\n`).join('')}`
}
