// The version of this release. `make version` copies it from package.json.

export const VERSION = '0.8.0'
