// `require('raftbase/testing')` loads this file. It shares the bundle with testing.js, so a
// program that uses both `require` and `import` has one copy of each class.

// oxlint-disable-next-line import/no-unassigned-import -- it has to run before the rest does
require('./refuse-old-node.cjs')

module.exports = require('../../dist/bundle/testing.cjs')
