// One piece of content, opened by its REF or a ticket: a directory's entries or a file's preview, and what can be done
// with it.
import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { addressOf } from '../../content.js'
import { useIsConnected } from '../../live.js'
import { useAnswer } from '../../parts/answer.js'
import { Copy } from '../../parts/copy.js'
import { Icon } from '../../parts/icon.js'
import { Message } from '../../parts/message.js'
import { say, sayWrong } from '../../parts/notice.js'
import { Preview } from '../../parts/preview.js'
import { load } from '../../peer.js'
import { to } from '../../place.js'
import { sizeText } from '../../words.js'
import { LinkButton } from '../links.js'
import { allowAskingOutside, mayAskOutside, ticketNamed } from './addresses.js'
import { Entries } from './entries.js'
import { Looking, NotOpened } from './not-opened.js'
import { Keeping, usePin } from './pin-card.js'
import { Providers } from './providers.js'
import { SaveButton } from './saving.js'

/** @typedef {import('../../../../api/browse.ts').ContentView} ContentView */
/** @typedef {import('../../../../api/browse.ts').ViewEntry} ViewEntry */
/** @typedef {import('../../../../api/overview.ts').ContentRow} ContentRow */
/** @typedef {{ ref: string, public?: boolean, password?: string }} Request */
/** @typedef {{ request: Request, view: ContentView, entry: ViewEntry, path: string[], name: string }} Opened */

const plainCid = /^(Qm|baf)\w+$/

/** @param {{ kind: string, subject: string, path: string[] }} props */
export function Item({ kind, subject, path }) {
  const ref = kind === 'ticket' ? ticketNamed(subject) : subject
  const addressAt = (/** @type {string[]} */ names) => to('content', kind, subject, ...names)
  if (ref !== null)
    return html`<${Opening} reference=${ref} isTicket=${kind === 'ticket'} path=${path} addressAt=${addressAt} />`

  return html`
    <div class="empty">
      <h1>This tab does not have the ticket</h1>
      <a class="button" href=${to('content')}>Paste it again</a>
    </div>
  `
}

/** @typedef {{ path: string[], addressAt: (names: string[]) => string }} Place */

/** @param {Place & { reference: string, isTicket: boolean }} props */
function Opening({ reference: ref, isTicket, path, addressAt }) {
  const [request, setRequest] = useState(/** @type {Request} */ (mayAskOutside(ref) ? { ref, public: true } : { ref }))
  const { view, entry, error, retry } = useOpened(request, path)
  useLayoutEffect(() => scrollTo(0, 0), [path.join('/')])

  // A pin can be managed even while its content cannot be read.
  const rootCid = view ? view.fixedRef?.split('/')[0] : plainCid.exec(ref)?.[0]
  const rootPin = usePin(rootCid).pin
  const rootName =
    (view?.name === rootCid || !view ? rootPin?.label : undefined) ?? view?.name ?? (isTicket ? 'Ticket' : ref)
  const name = path.at(-1) ?? rootName

  const amend = (/** @type {Partial<Request>} */ change) => {
    if (change.public) allowAskingOutside(ref)
    setRequest({ ...request, ...change })
    retry()
  }
  const crumb = (/** @type {string} */ text, /** @type {number} */ depth) =>
    html`<${Icon} name="right" size=${14} /><a class="cut" href=${addressAt(path.slice(0, depth))}>${text}</a>`
  const failure = { request, isTicket, isPinned: Boolean(rootPin), onAmend: amend }
  const opened = view && entry && { request, view, entry, path, name }

  return html`
    <nav class="trail" aria-label="Where you are">
      <a href=${to('content')}>Content</a>${[rootName, ...path].slice(0, -1).map(crumb)}
    </nav>
    <header class="title item"><h1>${name}</h1>${opened && html`<${Actions} opened=${opened} isKept=${Boolean(rootPin)} />`}</header>
    <div class="content-item">
      <div class="stack">
        ${error && html`<${NotOpened} error=${error} ...${failure} />`}
        ${!error && !opened && html`<${Looking} ...${failure} />`}
        ${opened && html`<${Body} opened=${opened} addressAt=${addressAt} />`}
      </div>
      <div class="stack">
        ${opened && html`<${About} opened=${opened} />`}
        ${opened?.view.fixedRef && html`<${Keeping} key=${opened.entry.cid} cid=${opened.entry.cid} opened=${opened} within=${rootPin} />`}
        ${!opened && rootPin && path.length === 0 && html`<${Keeping} cid=${rootCid} />`}
        ${opened?.view.fixedRef && html`<${Providers} view=${opened.view.view} />`}
      </div>
    </div>
  `
}

/**
 * Opens a view, and reads the entry at `path`. A peer forgets its views when it stops, so the view is opened again
 * after an outage.
 * @param {Request} request
 * @param {string[]} path
 */
function useOpened(request, path) {
  /** @type {{ value?: ContentView, error?: Error, isLoading: boolean, reload: () => void }} */
  const opening = useAnswer('browse/open', request)
  const view = opening.isLoading ? undefined : opening.value
  /** @type {{ value?: ViewEntry, error?: Error, isLoading: boolean }} */
  const stat = useAnswer(view && 'browse/stat', { view: view?.view, file: path.join('/') })

  const isConnected = useIsConnected()
  const [wasLost, setLost] = useState(false)
  useEffect(() => {
    if (isConnected && wasLost) opening.reload()
    setLost(!isConnected && !opening.isLoading)
  }, [isConnected])

  const answer = view ? stat : { ...opening, value: undefined }
  const { value: entry, error } = answer.isLoading ? { value: undefined, error: undefined } : answer
  return { view, entry, error, retry: opening.reload }
}

/** @param {Opened} opened */
const fileOf = ({ view, path, name }) => ({ view: view.view, path: path.join('/'), name })

/** @param {{ opened: Opened, isKept: boolean }} props */
function Actions({ opened, isKept }) {
  const { view, entry, path, name } = opened
  if (entry.type !== 'file' && entry.type !== 'directory') return undefined

  const isDirectory = entry.type === 'directory'
  const address = addressOf(fileOf(opened), isDirectory ? { format: 'zip' } : { download: true })
  const watchDownload = () => {
    if (!isKept) say('The download continues as long as another peer delivers the content')
    // A browser says only that a download has failed. Asking for one byte gets the reason.
    if (entry.type === 'file' && entry.size) load(address, { most: 1, signal: undefined }).catch(sayWrong)
  }
  // `get` takes a ticket only as a whole.
  const canSave = view.source !== 'ticket' || path.length === 0

  return html`
    <div class="buttons">
      <a class="button main" href=${address} download onClick=${watchDownload}><${Icon} name="download" />${isDirectory ? 'Download ZIP' : 'Download'}</a>
      ${canSave && html`<${SaveButton} opened=${opened} />`}
      ${isKept && html`<${LinkButton} linkTo=${[view.fixedRef, ...path].join('/')} name=${name} />`}
    </div>
  `
}

/** @param {{ opened: Opened, addressAt: Place['addressAt'] }} props */
function Body({ opened, addressAt }) {
  const { view, entry, path } = opened
  const hrefOf = (/** @type {string} */ name) => addressAt([...path, name])

  if (entry.type === 'directory')
    return html`<${Entries} key=${entry.cid} view=${view.view} path=${path} hrefOf=${hrefOf} />`
  if (entry.type === 'file') return html`<${Preview} file=${fileOf(opened)} />`

  const what = entry.type === 'symlink' ? 'a symbolic link' : "structured data, which 'potluck dag get' shows"
  return html`<p class="preview none"><${Message} text=${`this is ${what}`} /></p>`
}

const sourceNotes = {
  network: undefined,
  outside: 'From the open network. Looking at it stores nothing here.',
  private: 'In a private folder. Do not give this CID to others.',
  ticket: 'From the owner of a ticket. It is not stored here, and nobody else can get it from this machine.',
}

/** @param {{ opened: Opened }} props */
function About({ opened: { view, entry } }) {
  const kind = { file: 'File', directory: 'Directory', symlink: 'Symbolic link', node: 'Structured data' }[entry.type]

  return html`
    <section class="card form" aria-label="About">
      <h2>${kind}${entry.size !== null && `, ${sizeText(entry.size)}`}</h2>
      <${Copy} text=${entry.cid} what="CID" />
      ${sourceNotes[view.source] && html`<p class="quiet">${sourceNotes[view.source]}</p>`}
    </section>
  `
}
