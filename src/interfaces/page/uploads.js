// The uploads of this page, which continue while the user looks at another view. They go through one queue, whose
// progress and results parts/uploading.js shows.
import { useLayoutEffect, useState } from 'preact/hooks'
import { kindOf } from './content.js'
import { keepAwake } from './upload/awake.js'
import { filesOfDrop, filesOfInput, uploadsOf } from './upload/chosen.js'
import { UploadQueue } from './upload/queue.js'
import { toFolder } from './upload/to-folder.js'

let queue
const listeners = new Set()
let isDrawn = true

/** Notifies the views at most once per frame, because progress events are far more frequent. */
function changed() {
  keepAwake(queue?.isOver === false)
  if (!isDrawn) return

  isDrawn = false
  requestAnimationFrame(() => {
    isDrawn = true
    // Each listener is a state setter, and a new object makes it render again.
    for (const listener of listeners) listener({})
  })
}

/** @returns {UploadQueue | undefined} Undefined if there is nothing to show. */
export function useUploads() {
  const [, draw] = useState()
  useLayoutEffect(() => {
    listeners.add(draw)
    return () => listeners.delete(draw)
  }, [])
  return queue
}

/** Uploads `files`, each `{ path, file }`, to the directory that the path segments `names` identify in `folder`. */
export function uploadTo([folder, ...names], files) {
  const uploads = uploadsOf(files, { folder, names, isMedia })
  if (uploads.length === 0) return

  // Start a new queue once every file of the last one has been added. A queue with failures stays, for their retry.
  if (!queue || queue.placed.length === queue.files) queue = new UploadQueue(toFolder, changed)
  queue.add(uploads)
}

const isMedia = ({ type, name }) => /^(image|video)\//.test(type) || ['image', 'video'].includes(kindOf(name))

/** Stops all uploads. Files that have been added stay. */
export function dismissUploads() {
  queue?.stop()
  queue = undefined
  changed()
}

addEventListener('beforeunload', (event) => {
  if (queue?.isOver === false) event.preventDefault()
})

export const chosenFiles = filesOfInput
export const droppedFiles = filesOfDrop
