// The small picture of a file, or its icon. A browser has six connections to the peer, so only a few thumbnails load at
// a time, and a request is cancelled when its thumbnail scrolls out of view. The original is never loaded.
import { html } from 'htm/preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { after } from '../clock.js'
import { addressOf, kindOf } from '../content.js'
import { useIsConnected } from '../live.js'
import { load } from '../peer.js'
import { Icon } from './icon.js'
import { cachedThumbnail } from './thumbnail-cache.js'
import { enqueue, release } from './thumbnail-queue.js'

/** @typedef {import('../../../api/folder-files.ts').FolderEntry} Entry */
/** @typedef {{ name: string, path: string[], entry: Entry }} Place */

/** Pauses before the retries of one thumbnail. */
const retryPausesMs = [1, 2, 5, 15, 30, 60, 60, 120, 300].map((seconds) => seconds * 1000)

/** @param {string} name */
export const mayHaveThumbnail = (name) => /\.(jpe?g|png|gif|webp|avif|tiff?|hei[cf])$/i.test(name)

/** @param {Entry} entry */
export const iconOf = (entry) => (entry.type === 'folder' ? 'folder' : kindOf(entry.name))

/**
 * Undefined for an entry that has no thumbnail.
 * @param {Place} place
 * @param {'small' | 'large'} size
 */
export function thumbnailAddress({ name, path, entry }, size) {
  if (entry.type !== 'file' || !mayHaveThumbnail(entry.name)) return undefined
  return addressOf({ folder: name, path: [...path, entry.name].join('/'), cid: entry.cid }, { size })
}

/**
 * A small thumbnail or icon for a row of the file list.
 * @param {Place} place
 */
export function Thumbnail(place) {
  const src = thumbnailAddress(place, 'small')
  const icon = html`<${Icon} name=${iconOf(place.entry)} size=${22} />`
  return html`
    <span class=${`thumbnail ${iconOf(place.entry)}`}>
      ${src ? html`<${QueuedImage} key=${src} src=${src} alt="" fallback=${icon} />` : icon}
    </span>
  `
}

/** @param {{ src: string, alt: string, fallback: unknown }} props Pass `src` as the component's `key` too. */
export function QueuedImage({ src, alt, fallback }) {
  const image = useRef(/** @type {HTMLImageElement | null} */ (null))
  const [state, setState] = useState('pending')
  const hasFailed = state === 'failed'
  useRetry(src, hasFailed, () => setState('pending'))

  useEffect(() => {
    if (image.current) return queueLoad(image.current, src, setState)
  }, [hasFailed])

  return hasFailed ? fallback : html`<img ref=${image} class=${state} alt=${alt} draggable=${false} />`
}

/**
 * Loads `src` into the element once the queue has a free slot. Returns a function that cancels the load and frees the
 * image.
 * @param {HTMLImageElement} element
 * @param {string} src
 * @param {(outcome: 'loaded' | 'failed') => void} onEnd
 */
function queueLoad(element, src, onEnd) {
  const controller = new AbortController()
  const show = (/** @type {string} */ address) => element.setAttribute('src', address)
  // Report a failure of the cache like any failed image, which leads to `onerror` below.
  const fail = () => {
    if (!controller.signal.aborted) element.dispatchEvent(new Event('error'))
  }
  const start = () => {
    // Chrome disables its HTTP cache after a certificate warning, so the page has a cache of its own for HTTPS.
    if (location.protocol === 'https:') cachedThumbnail(src, controller.signal).then(show, fail)
    else show(src)
  }
  const imageLoad = { start }
  const finish = (/** @type {'loaded' | 'failed'} */ outcome) => {
    onEnd(outcome)
    release(imageLoad)
  }

  element.onload = () => finish('loaded')
  element.onerror = () => finish('failed')
  enqueue(imageLoad)

  return () => {
    element.onload = null
    element.onerror = null
    controller.abort()
    URL.revokeObjectURL(element.src)
    // This cancels the request.
    element.removeAttribute('src')
    release(imageLoad)
  }
}

/**
 * Retries a failed thumbnail after growing pauses, and calls `onAvailable` once it can be loaded. Each retry fetches
 * one byte, which unlike an image element gives an error code. NO_THUMBNAIL ends the retries.
 * @param {string} src
 * @param {boolean} hasFailed
 * @param {() => void} onAvailable
 */
function useRetry(src, hasFailed, onAvailable) {
  const isConnected = useIsConnected()
  const [retries, setRetries] = useState(0)

  useEffect(() => {
    const pauseMs = retryPausesMs[retries]
    if (!hasFailed || !isConnected || pauseMs === undefined) return

    const controller = new AbortController()
    const start = async () => {
      const firstByte = load(src, { most: 1, signal: controller.signal })
      // Undefined if the thumbnail is available.
      const failure = await firstByte.then(onAvailable, (error) => error)
      if (controller.signal.aborted) return

      const isFinal = failure?.code === 'NO_THUMBNAIL'
      setRetries(isFinal ? retryPausesMs.length : retries + 1)
    }
    const retry = { start }
    const cancel = after(pauseMs, () => enqueue(retry))

    // This cleanup also frees the slot of a finished retry, because each retry changes `hasFailed` or `retries`.
    return () => {
      cancel()
      controller.abort()
      release(retry)
    }
  }, [hasFailed, isConnected, retries])
}
