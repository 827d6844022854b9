// The refusals of BullMQ's interface. Programs match their codes and messages, so these are the same
// as with its other backends. BullMQ does not export the function that builds them.

export const HAS_FAILED_CHILDREN = -9

export class Refusal extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

export const REFUSE = {
  missingJob: (id: string, call: string) => new Refusal(-1, `Missing key for job ${id}. ${call}`),
  missingLock: (id: string, call: string) => new Refusal(-2, `Missing lock for job ${id}. ${call}`),
  wrongState: (id: string, call: string, state: string) =>
    new Refusal(-3, `Job ${id} is not in the ${state} state. ${call}`),
  pendingChildren: (id: string, call: string) =>
    new Refusal(-4, `Job ${id} has pending dependencies. ${call}`),
  missingParent: (key: string, call: string) =>
    new Refusal(-5, `Missing key for parent job ${key}. ${call}`),
  wrongLock: (id: string, call: string) =>
    new Refusal(-6, `Lock mismatch for job ${id}. Cmd ${call} from active`),
  otherParent: (key: string) => new Refusal(-7, `The parent job ${key} cannot be replaced. addJob`),
  scheduled: (id: string) =>
    new Refusal(
      -8,
      `Job ${id} belongs to a job scheduler and cannot be removed directly. removeJob`,
    ),
  failedChildren: (id: string, call: string) =>
    new Refusal(
      HAS_FAILED_CHILDREN,
      `Cannot complete job ${id} because it has at least one failed child. ${call}`,
    ),
  iterationExists: () =>
    new Refusal(
      -10,
      'Cannot create job scheduler iteration - job ID already exists. addJobScheduler',
    ),
  slotsTaken: () =>
    new Refusal(
      -11,
      'Cannot create job scheduler iteration - current and next time slots already have jobs. addJobScheduler',
    ),
} as const
