// Files can be dropped on every view: on a link to a folder they go into that folder, elsewhere into the one that is shown. While they are
// held over the page it says where they would go, or where else to drop them.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { placeOf } from '../place.js'
import { droppedFiles, uploadTo } from '../uploads.js'
import { say, sayWrong } from './notice.js'

const nowhere = 'Drop files on a folder, or open it first'

export function Dropping() {
  const [text, set] = useState()
  useEffect(() => {
    // Pictures of the page itself can be dragged too.
    let isOwn = false
    const listeners = {
      dragstart: () => (isOwn = true),
      dragend: () => (isOwn = false),
      dragover: (event) => {
        if (isOwn || !hasFiles(event)) return
        const names = folderUnder(event)
        set(names ? `Add to ${names.join(' / ')}` : nowhere)
      },
      // It tells of each element that is left, and of none when that was the page.
      dragleave: ({ relatedTarget }) => relatedTarget ?? set(undefined),
      drop: (event) => {
        set(undefined)
        if (isOwn || !hasFiles(event)) return
        const names = folderUnder(event)
        if (!names) return say(nowhere)
        droppedFiles(event.dataTransfer).then((files) => uploadTo(names, files), sayWrong)
      },
    }
    for (const [type, listener] of Object.entries(listeners)) addEventListener(type, listener)
    return () => {
      for (const [type, listener] of Object.entries(listeners)) removeEventListener(type, listener)
    }
  }, [])
  return text && html`<p class="dropping">${text}</p>`
}

const hasFiles = ({ dataTransfer }) => dataTransfer.types.includes('Files')

/** The names of a folder and of the place in it; undefined if neither a link to one is there nor one is open. */
function folderUnder({ target }) {
  const addresses = [target.closest?.('a')?.hash, location.hash]
  const places = addresses.map((address) => placeOf(address ?? '').names)
  return places.find(([view, folder]) => view === 'folders' && folder !== undefined)?.slice(1)
}
