// Previews of pictures, videos, audio, PDF and text. Only the beginning of a long text is loaded, and photos are shown
// as large thumbnails. Other files can only be downloaded.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { addressOf, kindOf, sniffedKindOf, textOf } from '../content.js'
import { useIsConnected } from '../live.js'
import { load } from '../peer.js'
import { sentence } from '../words.js'
import { Icon } from './icon.js'
import { mayHaveThumbnail } from './thumbnail.js'

/** GIFs are excluded, because a thumbnail would lose the animation. */
export const isPreviewedAsThumbnail = (name) => mayHaveThumbnail(name) && !/\.gif$/i.test(name)

/** `file` is `{ folder, path, cid, name }` or `{ view, path, name }`. */
export function Preview({ file }) {
  const name = file.name ?? file.path.split('/').at(-1)
  const kind = /\.pdf$/i.test(name) ? 'pdf' : kindOf(name)

  let View = viewFor(kind)
  // The picture of a view may be a stranger's. The browser's decoder is sandboxed, and that for thumbnails is not.
  if (!file.view && isPreviewedAsThumbnail(name)) View = Photo
  if (file.view && kind === 'file') View = Sniffed

  return html`<${View} key=${addressOf(file)} file=${{ ...file, name }} kind=${kind} />`
}

const viewFor = (kind) => ({ pdf: Pdf, text: Text })[kind] ?? Media

/** For a file whose name does not say what it is, such as a plain CID. */
function Sniffed({ file }) {
  const [kind, setKind] = useState()

  useEffect(() => {
    const controller = new AbortController()
    sniffedKindOf(file, { signal: controller.signal }).then(setKind, () => setKind('file'))
    return () => controller.abort()
  }, [])

  if (!kind) return html`<p class="preview none" role="status">Loading …</p>`
  return html`<${viewFor(kind)} file=${file} kind=${kind} />`
}

/** State for a failure, which is cleared when the peer is back after an outage. */
function useFailure() {
  const [failure, setFailure] = useState()
  const isConnected = useIsConnected()

  useEffect(() => {
    if (isConnected && failure) setFailure(undefined)
  }, [isConnected])

  return [failure, setFailure]
}

function Media({ file, kind }) {
  const [isBroken, setBroken] = useFailure()
  const src = addressOf(file)
  const fail = () => setBroken(true)

  if (isBroken) return html`<${Nothing} icon=${kind} text="The browser cannot show this file." />`
  if (kind === 'file') return html`<${Nothing} icon=${kind} text="There is no preview for this kind of file." />`
  if (kind === 'image') return html`<img class="preview" src=${src} alt=${file.name} onError=${fail} />`
  if (kind === 'video')
    return html`<video class="preview" src=${src} controls playsinline preload="metadata" onError=${fail}></video>`
  return html`<div class="preview sound"><${Icon} name="sound" size=${48} /><audio src=${src} controls onError=${fail}></audio></div>`
}

/** Set by "Show the original". Until the page is reloaded, any photo whose thumbnail fails then shows its original. */
let acceptsOriginals = false

function Photo({ file }) {
  const [failure, setFailure] = useFailure()
  const [showsOriginal, setShowsOriginal] = useState(acceptsOriginals)

  const src = addressOf(file, { size: 'large' })
  // The error event of an image has no reason, so request one byte to get the peer's message.
  const explain = () =>
    load(src, { most: 1 }).then(
      () => setFailure('the preview could not be loaded'),
      ({ message }) => setFailure(message),
    )

  if (!failure) return html`<img class="preview" src=${src} alt=${file.name} onError=${explain} />`
  if (showsOriginal) return html`<${Media} file=${file} kind="image" />`

  const accept = () => {
    acceptsOriginals = true
    setShowsOriginal(true)
  }
  return html`<${Nothing} icon="image" text=${sentence(failure)}><button onClick=${accept}>Show the original</button><//>`
}

function Pdf({ file }) {
  const src = addressOf(file)
  if (navigator.pdfViewerEnabled) return html`<iframe class="preview" src=${src} title=${file.name}></iframe>`
  return html`
    <${Nothing} icon="text" text="This browser cannot show a PDF inside a page.">
      <a class="button" href=${src} target="_blank" rel="noreferrer">Open</a>
    <//>
  `
}

const Nothing = ({ icon, text, children }) => html`
  <div class="preview none"><${Icon} name=${icon} size=${48} /><p>${text}</p>${children}</div>
`

function Text({ file }) {
  const [{ text, isCut }, setLoaded] = useState({})
  const [error, setError] = useFailure()

  useEffect(() => {
    if (error) return

    const controller = new AbortController()
    textOf(file, { signal: controller.signal }).then(setLoaded, (error) => {
      if (!controller.signal.aborted) setError(error)
    })
    return () => controller.abort()
  }, [error])

  if (error) return html`<p class="preview none">${sentence(error.message)}</p>`
  return html`
    <div class="preview text" tabindex="0">
      <pre textContent=${text ?? ''}></pre>
      ${isCut && html`<p class="quiet">Only the beginning is shown. Download the file to read the rest.</p>`}
    </div>
  `
}
