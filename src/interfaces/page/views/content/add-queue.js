// The state of adding content. It outlives the Content view, so that the user can look elsewhere meanwhile.
import { useLayoutEffect, useState } from 'preact/hooks'
import { keepAwake } from '../../upload/awake.js'
import { sendAddition } from './additions.js'

/** @typedef {import('./additions.js').Addition} Addition */
/** @typedef {Addition & { share: number, cid?: string, pinnedAs?: string | undefined, failure?: string | undefined }} Job */

/** `chosen` waits for the user's confirmation. */
let state = {
  chosen: /** @type {import('./additions.js').Chosen[] | undefined} */ (undefined),
  jobs: /** @type {Job[]} */ ([]),
}
/** @type {Set<(state: any) => void>} */
const listeners = new Set()
/** Set while jobs are being sent. @type {AbortController | undefined} */
let running

/** @param {Partial<typeof state>} [part] */
function change(part) {
  state = { ...state, ...part }
  for (const listener of listeners) listener(state)
}

export function useAdding() {
  const [, draw] = useState(state)
  useLayoutEffect(() => {
    listeners.add(draw)
    return () => void listeners.delete(draw)
  }, [])
  return state
}

/** Asks the user whether to add these. Undefined ends the question. */
export const offer = (/** @type {typeof state.chosen} */ chosen) => change({ chosen })

export const isPending = (/** @type {Job} */ { cid, failure }) => cid === undefined && failure === undefined

/** @param {Addition[]} additions */
export function add(additions) {
  // The progress counts from the start again. Failures stay, for their retry.
  const earlier = running ? state.jobs : state.jobs.filter(({ cid }) => cid === undefined)
  change({ chosen: undefined, jobs: [...earlier, ...additions.map((addition) => ({ ...addition, share: 0 }))] })
  void run()
}

export function retry() {
  change({
    jobs: state.jobs.map((job) => (job.failure === undefined ? job : { ...job, share: 0, failure: undefined })),
  })
  void run()
}

/** Stops sending. What has been added stays. */
export function dismiss() {
  running?.abort()
  change({ jobs: [] })
}

async function run() {
  if (running) return

  keepAwake(true)
  for (let job = state.jobs.find(isPending); job; job = state.jobs.find(isPending)) {
    running = new AbortController()
    await runJob(job, running.signal)
  }
  running = undefined
  keepAwake(false)
}

/** @type {(job: Job, signal: AbortSignal) => Promise<void>} */
async function runJob(job, signal) {
  const onProgress = (/** @type {number} */ share) => {
    job.share = share
    change()
  }

  try {
    Object.assign(job, await sendAddition(job, { signal, onProgress }))
  } catch (error) {
    job.failure = /** @type {Error} */ (error).message
  }
  onProgress(1)
}

addEventListener('beforeunload', (event) => {
  if (running) event.preventDefault()
})
