// `import 'raftbase'` loads this file from the npm package. It checks the version of Node.js, and
// then loads the bundled member/src/sdk/index.ts.

// oxlint-disable-next-line import/no-unassigned-import -- it has to run before the rest does
import './refuse-old-node.cjs'

// `export *` would add the name 'module.exports'. A test compares this list with the source.
export {
  Cluster,
  connect,
  EmbeddedMember,
  Entry,
  Keys,
  RaftbaseError,
  startMember,
} from '../../dist/bundle/embed.cjs'
