// What is in a file, as far as a browser can show it: pictures, films, sound and text. Long files are loaded by ranges;
// what cannot be shown can be downloaded.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { addressOf, kindOf, textOf } from '../content.js'
import { sentence } from '../words.js'
import { Icon } from './icon.js'

/** `file` is `{ folder, path, cid, name }`. */
export function Preview({ file }) {
  const [isBroken, setBroken] = useState(false)
  useEffect(() => setBroken(false), [file.cid])
  const kind = kindOf(file.name)
  const src = addressOf(file)
  const fail = () => setBroken(true)
  if (kind === 'text') return html`<${Text} key=${file.cid} file=${file} />`
  if (isBroken || kind === 'file') return html`<${Nothing} kind=${kind} isBroken=${isBroken} />`
  if (kind === 'image') return html`<img class="preview" key=${src} src=${src} alt=${file.name} onError=${fail} />`
  if (kind === 'video') return html`<video class="preview" key=${src} src=${src} controls onError=${fail}></video>`
  return html`<div class="preview sound"><${Icon} name="sound" size=${48} /><audio key=${src} src=${src} controls onError=${fail}></audio></div>`
}

const Nothing = ({ kind, isBroken }) => html`
  <div class="preview none">
    <${Icon} name=${kind} size=${48} />
    <p>${isBroken ? 'The browser cannot show this one.' : 'There is no preview for this kind of file.'}</p>
  </div>
`

function Text({ file }) {
  const [{ text, isCut, error }, set] = useState({})
  useEffect(() => {
    const left = new AbortController()
    textOf(file, left).then(set, (error) => left.signal.aborted || set({ error }))
    return () => left.abort()
  }, [file.cid])
  if (error) return html`<p class="preview none">${sentence(error.message)}</p>`
  return html`
    <div class="preview text" tabindex="0">
      <pre>${text}</pre>
      ${isCut && html`<p class="quiet">This is the beginning. Download it to read on.</p>`}
    </div>
  `
}
