// Uploads by drag and drop, in every view. Files dropped on a link to a folder are added to that folder, and otherwise
// to the open one. In Content, and anywhere on an open peer, they become pins. During the drag, a hint shows the destination, or where to drop them instead.
import { html } from 'htm/preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { useIsOpenPeer } from '../live.js'
import { go, placeOf, to } from '../place.js'
import { droppedFiles, uploadTo } from '../uploads.js'
import { offer } from '../views/content/add-queue.js'
import { say, sayWrong } from './notice.js'

const noTargetText = 'Drop files on a folder, or open it first'

export function Dropping() {
  const [text, setText] = useState()
  const isOpenPeer = useIsOpenPeer()

  useLayoutEffect(() => {
    // Ignore drags that start within the page, such as of a thumbnail.
    let isInternalDrag = false
    const addsPins = () => isOpenPeer || placeOf(location.hash).names[0] === 'content'
    const listeners = {
      dragstart: () => {
        isInternalDrag = true
      },
      dragend: () => {
        isInternalDrag = false
      },
      dragover: (event) => {
        if (isInternalDrag || !hasFiles(event)) return

        const names = folderUnder(event)
        if (names) setText(`Add to ${names.join(' / ')}`)
        else setText(addsPins() ? 'Add to Content' : noTargetText)
      },
      // This fires for every element. `relatedTarget` is null only when the pointer leaves the page.
      dragleave: ({ relatedTarget }) => {
        if (!relatedTarget) setText(undefined)
      },
      drop: (event) => {
        setText(undefined)
        if (isInternalDrag || !hasFiles(event)) return

        const names = folderUnder(event)
        if (!names && !addsPins()) return say(noTargetText)

        const take = names ? (files) => uploadTo(names, files) : offerAsPins
        droppedFiles(event.dataTransfer).then(take, sayWrong)
      },
    }

    for (const [type, listener] of Object.entries(listeners)) addEventListener(type, listener)
    return () => {
      for (const [type, listener] of Object.entries(listeners)) removeEventListener(type, listener)
    }
  }, [isOpenPeer])

  return text && html`<p class="dropping">${text}</p>`
}

function offerAsPins(files) {
  const entries = [...files, ...files.emptyDirectories.map((path) => ({ path }))]
  if (entries.length === 0) return

  go(to('content'))
  offer(entries)
}

const hasFiles = ({ dataTransfer }) => dataTransfer.types.includes('Files')

/** The drop destination as `[folder, ...path]`, from the link under the pointer or else the open folder, if any. */
function folderUnder({ target }) {
  const addresses = [target.closest?.('a')?.hash, location.hash]
  const places = addresses.map((address) => placeOf(address ?? '').names)
  return places.find(([view, folder]) => view === 'folders' && folder !== undefined)?.slice(1)
}
