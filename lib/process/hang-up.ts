// SIGHUP means that the terminal has closed. A process started with nohup should survive it, but
// Node.js resets the ignored signal at startup. The only reliable trace of nohup is that no output
// goes to a terminal (POSIX).

import { isatty } from 'node:tty'

/**
 * True if this process should end with its terminal. Call it at startup, because a closed terminal
 * cannot be detected.
 */
export function endsWithTerminal(): boolean {
  return isatty(1) || isatty(2)
}
