// The tarball under test, which `make test-package` builds first.

export const TARBALL = process.env['RAFTBASE_TEST_TARBALL'] ?? ''

if (TARBALL === '') throw new Error('RAFTBASE_TEST_TARBALL is not set: run make test-package')
