// The uploads of this page, which continue while the user looks at another view, and the files that the user picks or drops.
import { useLayoutEffect, useState } from 'preact/hooks'
import { kindOf } from './content.js'
import { keepAwake } from './upload/awake.js'
import { UploadQueue } from './upload/queue.js'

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
  if (files.length === 0) return

  // Start a new queue once every file of the last one has been added. A queue with failures stays, for their retry.
  if (!queue || queue.placed.length === queue.files) queue = new UploadQueue(changed)
  queue.add(files.map((chosen) => newUpload(folder, names, chosen)))
}

function newUpload(folder, directoryNames, { path, file }) {
  const isMedia = /^(image|video)\//.test(file.type) || ['image', 'video'].includes(kindOf(path))
  // `anyName` skips a photo that is already there under any name, since a phone's picker may rename it each time.
  // Files within a chosen directory have stable names.
  const anyName = isMedia && !path.includes('/')

  return { folder, path: [...directoryNames, path].join('/'), file, isMedia, anyName, offset: 0, restarts: 0 }
}

/** Stops all uploads. Files that have been added stay. */
export function dismissUploads() {
  queue?.stop()
  queue = undefined
  changed()
}

addEventListener('beforeunload', (event) => {
  if (queue?.isOver === false) event.preventDefault()
})

/** The files chosen in a file input, including the contents of directories. */
export const chosenFiles = (list) => [...list].map((file) => ({ path: file.webkitRelativePath || file.name, file }))

/**
 * The dropped files, including the contents of directories. Call it during the drop event, because the browser clears
 * `items` afterwards.
 */
export async function droppedFiles({ items }) {
  const entries = [...items].flatMap((item) => item.webkitGetAsEntry?.() ?? [])
  const files = []

  while (entries.length > 0) {
    const entry = entries.pop()
    if (entry.isFile) {
      const file = await new Promise((resolve, reject) => entry.file(resolve, reject))
      files.push({ path: entry.fullPath.slice(1), file })
      continue
    }

    const reader = entry.createReader()
    // `readEntries` returns up to 100 entries per call, and an empty array at the end.
    for (;;) {
      const children = await new Promise((resolve, reject) => reader.readEntries(resolve, reject))
      if (children.length === 0) break
      entries.push(...children)
    }
  }

  return files
}
