// Some handlers end the process only if they are the signal's last listener. Removing raftbase's
// listener for them would let a repeated signal kill the process during its handover, so it is only
// left out of `process.listeners` and `process.listenerCount`.

type Listener = Parameters<NodeJS.EventEmitter['off']>[1]

/** Returns a function that shows the listener again. */
export function hideListener(hidden: Listener): () => void {
  const emitter: NodeJS.EventEmitter = process
  const original = {
    listeners: Reflect.get(emitter, 'listeners'),
    listenerCount: Reflect.get(emitter, 'listenerCount'),
  }
  let isHidden = true
  const wrapped = {
    listeners: (event: string) =>
      original.listeners.call(emitter, event).filter((one) => !isHidden || one !== hidden),
    listenerCount: (event: string, one?: Listener) => {
      const skips = isHidden && one === undefined && emitter.rawListeners(event).includes(hidden)
      return original.listenerCount.call(emitter, event, one) - Number(skips)
    },
  }
  const [show, hide] = [() => (isHidden = false), () => (isHidden = true)]
  Object.assign(emitter, wrapped)
  // Between these two, Node.js counts the listeners to decide whether it still catches the signal.
  emitter.prependListener('removeListener', show).on('removeListener', hide)
  return () => {
    emitter.off('removeListener', hide).off('removeListener', show)
    show()
    if (emitter.listeners === wrapped.listeners) Object.assign(emitter, original)
  }
}
