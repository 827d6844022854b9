// Says where the user's own program runs.

import type { ApplicationSpec, Release } from './crd-types.gen.ts'

/** Returns the application if the voters run it. */
export function programOfVoters({
  application,
}: Pick<Release, 'application'>): ApplicationSpec | undefined {
  return application?.plainVoters === true ? undefined : application
}
