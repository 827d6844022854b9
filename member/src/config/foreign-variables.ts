// Recognizes the RAFTBASE_ variables that are not meant as settings, so that they cause no warning.

/** Kubernetes adds variables named after Services. The launcher, image and tests set the others. */
export function isForeignVariable(field: string): boolean {
  if (/^RAFTBASE_(LIFELINE_FD|GIT_SHA|READY_URL|TEST_\w+)$/.test(field)) return true
  return /_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_[0-9]+_.*)?)$/.test(field)
}
