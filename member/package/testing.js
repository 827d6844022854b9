// `import 'raftbase/testing'` loads this file from the npm package. It checks the version of
// Node.js, and then loads the bundled member/src/sdk/testing/testing.ts.

// oxlint-disable-next-line import/no-unassigned-import -- it has to run before the rest does
import './refuse-old-node.cjs'

export { applyCommand, startTestCluster } from '../../dist/bundle/testing.cjs'
