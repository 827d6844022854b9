// What `import 'raftbase/simulator'` loads from the npm package: first the check that this Node.js can run it, then the bundled
// member/src/simulator/simulate-machine.ts.

// oxlint-disable-next-line import/no-unassigned-import -- it has to run before the rest does
import './refuse-old-node.cjs'

export { simulateMachine } from '../../dist/bundle/simulator.cjs'
