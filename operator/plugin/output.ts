// The plugin's output: results go to standard output and remarks to standard error, with color only
// on a terminal that supports it. A terminal gets control characters as escapes. This file also
// renders YAML.

import { once } from 'node:events'
import { styleText } from 'node:util'
import { stringify } from 'yaml'
import { escapeControls } from '../../lib/config/config.ts'
import { printError, printOut } from '../../lib/process/terminal.ts'

export type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan' | 'magenta' | 'blue'

const WIDTH_MAX = 120

export class Output {
  readonly isTerminal = process.stdout.isTTY
  readonly width = Math.max(40, Math.min(process.stdout.columns || WIDTH_MAX, WIDTH_MAX))
  readonly #hasColor = this.isTerminal && process.stdout.hasColors()

  /** Resolves once the reader can accept more. */
  async write(data: string | Uint8Array): Promise<void> {
    if (!printOut(data)) await once(process.stdout, 'drain')
  }

  lines(lines: readonly string[]): Promise<void> {
    return this.write(lines.map((line) => `${line}\n`).join(''))
  }

  /** Keeps the colours of `paint`. The caller must pass all foreign text through `plainText`. */
  async paintedLines(lines: readonly string[]): Promise<void> {
    if (!this.#hasColor) await this.lines(lines)
    else if (!process.stdout.write(`${lines.join('\n')}\n`)) await once(process.stdout, 'drain')
  }

  data(value: unknown, format: string): Promise<void> {
    return this.write(format === 'json' ? `${JSON.stringify(value, null, 2)}\n` : yamlOf(value))
  }

  remark(text: string): void {
    printError(`${text.split('\n').map(plainText).join('\n')}\n`)
  }

  paint(style: Style, text: string): string {
    return this.#hasColor ? styleText(style, text, { validateStream: false }) : text
  }
}

export function plainText(text: string): string {
  return escapeControls(text)
}

export function yamlOf(value: unknown): string {
  // Kubernetes reads YAML 1.1, where `no` and `on` are booleans unless quoted.
  return stringify(value, { lineWidth: 0, aliasDuplicateObjects: false, compat: 'yaml-1.1' })
}

/** Aligns columns as kubectl does. */
export function tableOf(rows: readonly (readonly string[])[]): string[] {
  const cells = rows.map((row) => row.map(plainText))
  const widthOf = (column: number) => Math.max(...cells.map((row) => row[column]?.length ?? 0))
  const widths = (cells[0] ?? []).map((_, column) => widthOf(column))
  return cells.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('   ')
      .trimEnd(),
  )
}

/** Breaks lines at spaces, but never inside a command in backquotes, which users copy. */
export function wrap(text: string, width: number, indent = ''): string[] {
  const lines: string[] = []
  for (const paragraph of text.split('\n')) {
    let line = ''
    for (const [word] of plainText(paragraph).matchAll(/(?:`[^`]*`|\S)+/g)) {
      if (line !== '' && indent.length + line.length + word.length >= width) {
        lines.push(indent + line)
        line = ''
      }
      line += line === '' ? word : ` ${word}`
    }
    if (line !== '') lines.push(indent + line)
  }
  return lines
}

/** Returns text such as `45s`, `12m`, `5h` or `9d`. */
export function spanOf(durationMs: number): string {
  const seconds = Math.max(0, Math.round(durationMs / 1000))
  if (seconds < 120) return `${seconds}s`
  if (seconds < 7200) return `${Math.floor(seconds / 60)}m`
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)}h`
  return `${Math.floor(seconds / 86_400)}d`
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
