// `import 'raftbase/simulator'` loads this file from the npm package. It checks the version of
// Node.js, and then loads the bundled member/src/simulator/simulate-machine.ts.

// oxlint-disable-next-line import/no-unassigned-import -- it has to run before the rest does
import './refuse-old-node.cjs'

export { simulateMachine } from '../../dist/bundle/simulator.cjs'
