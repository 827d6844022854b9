// The addresses that this build refers to. These are the values of a clone. A release is built
// from a copy in which .release/stamp.ts has replaced them with the published addresses.

/** The directory of the manual, without a trailing slash. */
export const DOCS_URL: string = 'docs'

/** The default image of members, archivers and backup Jobs, without a tag. */
export const MEMBER_REPOSITORY: string = 'raftbase/member'
