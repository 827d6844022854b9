// The images of examples/job-queue that the application scenario rolls out.

export const JOB_QUEUE_IMAGES = {
  first: 'raftbase/job-queue:dev',
  /** Its rules of version 2 give every new job one more attempt. */
  newRules: 'raftbase/job-queue:new-rules',
  /** This image gives yet another attempt, without a new version. */
  diverging: 'raftbase/job-queue:diverging',
} as const

const ADD = 'add(state, command.id, command.options, context)'

function withMoreAttempts(more: string): string {
  const options = `{ ...command.options, attemptsMax: command.options.attemptsMax + ${more} }`
  return `s/${ADD}/${ADD.replace('command.options', options)}/`
}

function edited(script: string): string {
  return `FROM ${JOB_QUEUE_IMAGES.first}\nRUN grep -F '${ADD}' queue.ts && sed -i '${script}' queue.ts\n`
}

export const JOB_QUEUE_DOCKERFILES = {
  [JOB_QUEUE_IMAGES.newRules]: edited(
    `s/version: 1,/version: 2,/; ${withMoreAttempts('_version - 1')}`,
  ),
  [JOB_QUEUE_IMAGES.diverging]: edited(
    `s/version: 1,/version: 2,/; ${withMoreAttempts('_version')}`,
  ),
}
