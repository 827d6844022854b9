// Simulates a hung disk. A process preloads this module. The message { hang: […] } names as many
// pipes as Node.js has file I/O threads, and each thread then blocks on a pipe that no writer ever
// opens. From then on, no file operation of the process completes.

import { open } from 'node:fs'

process.on('message', ({ hang = [] }: { hang?: readonly string[] }) => {
  for (const pipe of hang) {
    open(pipe, 'r', (error) => {
      throw error ?? new Error(`${pipe} was opened by somebody`)
    })
  }
})
