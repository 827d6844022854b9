// What SIGHUP means: the terminal has gone. A process that was started with nohup is meant to go on, and nohup has it ignore the
// signal, but Node.js undoes that when it starts. What is left of nohup for certain is that no output goes to a terminal (POSIX).

import { isatty } from 'node:tty'

/** Whether this process ends with its terminal. To be asked at the start: of a terminal that has gone it cannot be told. */
export function endsWithTerminal(): boolean {
  return isatty(1) || isatty(2)
}
