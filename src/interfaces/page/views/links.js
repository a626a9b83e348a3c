// Links give other people access to files and directories, in a browser or with a ticket. This lists, creates and
// revokes this machine's links. A ticket is the text with which another person's potluck uses a link. In this file,
// "home" means the local network.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { nowMs } from '../clock.js'
import { useCan } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Choice, Field, Form } from '../parts/fields.js'
import { Icon } from '../parts/icon.js'
import { say, sayWrong } from '../parts/notice.js'
import { QrCode } from '../parts/qr.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { counted, dateText, momentText, sentence, sizeText } from '../words.js'
import { LinkContents } from './link-contents.js'
import { hubNotice, kindOptions, widestKind } from './link-kinds.js'
import { PublishedList } from './published.js'
import { Ticket } from './ticket.js'

export function Links() {
  const { value: links, error, reload } = useAnswer('link/ls', {}, { isLive: true })
  const [openedLink, open] = useState()
  const can = useCan()

  const failure = error && html`<p class="wrong" role="alert">${sentence(error.message)}</p>`
  if (!links && !error) return html`<p class="quiet" role="status">Looking for links …</p>`

  const revoke = async ({ url, name }) => {
    await ask('link/rm', { link: url })
    open(undefined)
    say(`The link to ${name} was revoked`)
  }

  // The dialog shows the link as it is listed now. One that has left the list has ended.
  const shownLink =
    openedLink && (links.find((link) => isSameLink(link, openedLink)) ?? { ...openedLink, hasEnded: true })

  return html`
    <header class="title"><h1>Links</h1></header>
    ${failure}
    <${CloseToHome} links=${links} onChange=${reload} />
    ${links?.length === 0 && html`<${Nothing} />`}
    ${links?.length > 0 && html`<ul class="card rows list">${links.map((link) => linkRow(link, open))}</ul>`}
    ${can('publish/ls') && html`<${PublishedList} />`}
    ${shownLink && html`<${LinkDialog} link=${shownLink} onChange=${reload} onClose=${() => open(undefined)} onEnd=${() => revoke(shownLink)} />`}
  `
}

/** The text of a ticket changes with this machine's addresses, and so does the start of a URL. */
function isSameLink(one, other) {
  const isTicketAlone = one.url === one.ticket && other.url === other.ticket
  if (isTicketAlone) return one.made === other.made && one.name === other.name
  return secretOf(one.url) === secretOf(other.url)
}

const linkRow = (link, show) => html`
  <li key=${link.url}>
    <button class="row" onClick=${() => show(link)}>
      <${Icon} name=${link.type === 'file' ? 'file' : 'folder'} size=${22} />
      <span class="name">${link.name || link.ref}${link.name && link.name !== link.ref && html`<small>${link.ref}</small>`}<small>${termsText(link)}</small></span>
      <${Badge} link=${link} />
    </button>
  </li>
`

/** By a link's `opens`, which says from where it can be opened in any way. */
const whoText = { everybody: 'Everybody', home: 'Local network', machine: 'This machine' }

/** True if the link is presented as a ticket. It may have a direct URL too, which `urlOpens` may describe. */
const isMainlyTicket = ({ ticket, web }) => ticket !== undefined && !web

function Badge({ link }) {
  if (faultOf(link)) return html`<span class="state care">Does not work</span>`
  if (isMainlyTicket(link)) return html`<span class="state calm">Ticket: ${whoText[link.opens].toLowerCase()}</span>`
  return html`<span class=${`state ${link.opens === 'everybody' ? 'well' : 'care'}`}>${whoText[link.opens]}</span>`
}

/** Why a link does not work; undefined if it does. */
function faultOf({ gone, upload, hasEnded }) {
  if (hasEnded) return 'has expired or was revoked'
  if (gone) return 'shows nothing: its content was removed'
  if (upload?.closed) return 'takes no more files: its folder was removed or made private, or its directory replaced'
  return undefined
}

function termsOf({ expires, password, upload, web, ticket, sending }, timeText) {
  const parts = [expires ? `Until ${timeText(expires)}` : 'Until you revoke it']

  if (sending) parts.push('while potluck send runs')
  if (web) parts.push('web link through your hub')
  if (web && ticket) parts.push('with a ticket')
  if (password) parts.push('with a password')
  if (upload)
    parts.push(`has received ${counted(upload.files, 'file')}, ${sizeText(upload.size)} of ${sizeText(upload.maxSize)}`)

  return parts
}

const termsText = (link) => [...termsOf(link, dateText), faultOf(link)].filter(Boolean).join(', ')

function Nothing() {
  const can = useCan()
  const place = can('folder/browse')
    ? html`a file in <a href=${to('folders')}>your folders</a>`
    : html`an item in <a href=${to('content')}>Content</a>`

  return html`
    <div class="empty">
      <${Icon} name="link" size=${36} />
      <h2>No links yet</h2>
      <p>A link shows a file or a folder to another person, in a browser or with a ticket. Open ${place} to make one.</p>
    </div>
  `
}

/** Shows a link's URL, its ticket or both. `onChange` gets the updated link if its URL changes. */
function LinkDialog({ link, onChange, onClose, onEnd }) {
  const title = link.name || 'Link'
  const fault = faultOf(link)
  const faultBanner = fault && html`<p class="banner care" role="status">This link ${fault}.</p>`
  if (link.hasEnded) return html`<${Dialog} title=${title} onClose=${onClose}>${faultBanner}<//>`

  const showsUrl = !isMainlyTicket(link)
  const view = showsUrl && viewAddressOf(link)
  const address = html`<${Address} link=${link} onChange=${onChange} />`

  // If no gateway serves a ticket's link to browsers, its `url` only repeats the ticket.
  const isTicketWithUrl = !showsUrl && link.url !== link.ticket
  const foldedAddress = html`<details class="extras"><summary>It also opens in a browser</summary><div class="form">${address}</div></details>`

  return html`
    <${Dialog} title=${title} onClose=${onClose}>
      ${faultBanner}
      ${showsUrl && address}
      ${link.ticket && html`<${Ticket} link=${link} />`}
      <p class="quiet">${termsOf(link, momentText).join(', ')}.</p>
      ${link.contents && html`<${LinkContents} contents=${link.contents} isForBrowsers=${showsUrl} />`}
      ${isTicketWithUrl && foldedAddress}
      <div class="buttons">
        ${view && html`<a class="button" href=${view} target="_blank" rel="noreferrer">View</a>`}
        <${Act} class="danger" run=${onEnd}>Revoke this ${showsUrl ? 'link' : 'ticket'}<//>
      </div>
    <//>
  `
}

/** A link's URL and who can open it, with a QR code unless it opens only on this machine. */
function Address({ link, onChange }) {
  const { url, web, upload } = link
  const opens = link.urlOpens ?? link.opens
  const isLocal = opens === 'machine'
  const isDirect = !web

  return html`
    ${!faultOf(link) && html`<p role="status"><strong>${reachText[opens]}</strong>${upload && ' It receives files, and shows nothing.'}</p>`}
    ${web && hubBanner(url)}
    ${isDirect && isLocal && !faultOf(link) && html`<${OpenToHome} link=${link} onChange=${onChange} />`}
    <${Copy} text=${url} what="Link" />
    ${!isLocal && html`<${QrCode} text=${url} label="QR code of the link" />`}
    ${isDirect && opens === 'home' && internetHint()}
  `
}

function hubBanner(url) {
  const httpNotice = url.startsWith('http:') && ' Without HTTPS, so does every network on the way to a visitor.'
  return html`<p class="banner care">${hubNotice}${httpNotice}</p>`
}

const internetHint = () =>
  html`<p class="quiet">To share it over the internet, create a web link, or put a web server in front of potluck and enter its address as links.url in <a href=${to('settings')}>Settings</a>.</p>`

const reachText = {
  everybody: 'Anyone who has this link can open it.',
  home: 'Anyone on your local network who has this link can open it.',
  machine: 'This link opens only on the machine that runs potluck.',
}

/**
 * The URL at which this browser can open the link, if any. A page on loopback may be behind a tunnel that forwards only
 * its port, so links are also served there as `links.localhost`; see src/interfaces/http/hosts.ts.
 */
function viewAddressOf({ url, opens, urlOpens = opens, web }) {
  const isLoopback = ({ hostname, protocol }) =>
    protocol === 'http:' && ['127.0.0.1', 'localhost', '[::1]'].includes(hostname)

  if (!web && urlOpens !== 'everybody' && isLoopback(location))
    return `http://links.localhost:${location.port || 80}/link/${secretOf(url)}/`
  return isLoopback(new URL(url)) ? undefined : url
}

const secretOf = (url) => url.split('/').at(-1)

/** Ports to try in turn for serving links to the local network. The first free one is saved, so that URLs stay valid. */
const homePorts = [8103, 8104, 8105, 8106]

async function openToHome() {
  for (const port of homePorts) {
    try {
      await ask('config', { key: 'links.home', value: `0.0.0.0:${port}` })
      return
    } catch (error) {
      const isPortTaken = error.code === 'API_FAILED'
      if (!isPortTaken || port === homePorts.at(-1)) throw error
    }
  }
}

/** Whether links are open to the local network; undefined while loading. It reloads when `reloadKey` changes. */
function useIsHomeOpen(reloadKey) {
  const [isOpen, setOpen] = useState()
  useEffect(() => {
    ask('config', { key: 'links.home' }).then((settings) => setOpen(settings['links.home'] !== ''), sayWrong)
  }, [reloadKey])
  return isOpen
}

function OpenToHome({ link, onChange }) {
  const isOpen = useIsHomeOpen(link)

  const open = async () => {
    await openToHome()
    const links = await ask('link/ls')
    const listed = links.find(({ url }) => secretOf(url) === secretOf(link.url))
    onChange(listed ? { ...listed, contents: link.contents } : link)
  }

  if (isOpen === undefined) return undefined
  if (isOpen) return html`<p class="banner care">${sentence(link.note)}</p>`
  return html`
    <p>To get a QR code for a phone, open links to your local network. This applies to all links of this machine and shows nothing else. The connection is not encrypted.</p>
    <div class="buttons"><${Act} class="main" run=${open}>Open to my local network<//></div>
  `
}

function CloseToHome({ links, onChange }) {
  const close = async () => {
    await ask('config', { key: 'links.home', value: 'off' })
    await onChange()
  }

  if (!useIsHomeOpen(links)) return undefined
  return html`<p class="banner"><span>Links are open to your local network.</span><${Act} run=${close}>Turn off<//></p>`
}

const spans = [
  { label: 'A day', days: 1 },
  { label: 'A week', days: 7 },
  { label: 'A month', days: 30 },
  { label: 'Until you revoke it', days: 0 },
]

const dayMs = 86_400_000

/**
 * The dialog that creates a link to `linkTo` and then shows it. `name` is the title that visitors see.
 * `version` is a listed earlier version of the file, if the link is to show that.
 */
function MakeLink({ linkTo, name, version, upload, onClose }) {
  const [maxSize, setMaxSize] = useState('1 GB')
  const [kinds, setKinds] = useState()
  const [chosenKind, setKind] = useState()
  const [link, setLink] = useState()
  const [days, setDays] = useState(7)
  const [password, setPassword] = useState('')

  useEffect(() => void ask('link/kinds').then(setKinds, sayWrong), [])
  const kind = chosenKind ?? (kinds && widestKind(kinds))

  const make = async () => {
    const request = linkRequest({ linkTo, name, version, days, kind, password, upload, maxSize })
    setLink(await ask('link', request))
  }

  const revoke = async () => {
    await ask('link/rm', { link: link.url })
    onClose()
  }

  if (link) return html`<${LinkDialog} link=${link} onChange=${setLink} onClose=${onClose} onEnd=${revoke} />`

  const offeredSpans = spans.filter((span) => span.days > 0 || !upload)
  const uploadTerms = html`
    <p>Whoever has the link can send files into this directory. They cannot see or replace what is there.</p>
    <${Field} label="Total size limit" value=${maxSize} onChange=${setMaxSize} />
  `
  const downloadTerms = html`<p>Whoever has the link can look at it and download it. They can change nothing.</p>`

  return html`
    <${Dialog} title=${upload ? `Ask for files for ${name}` : `Share ${name} with a link`} onClose=${onClose}><${Form}>
      ${upload ? uploadTerms : downloadTerms}
      ${version && html`<p>It shows the version of ${momentText(version.at)}, and no later one.</p>`}
      ${!kinds && html`<p class="quiet" role="status">Checking who can reach this machine …</p>`}
      ${kinds && html`<${Choice} legend="Kind of link" options=${kindOptions(kinds)} value=${kind} onChange=${setKind} />`}
      <label>
        Valid for
        <select value=${days} onChange=${(event) => setDays(Number(event.target.value))}>
          ${offeredSpans.map((span) => html`<option value=${span.days}>${span.label}</option>`)}
        </select>
      </label>
      <label>
        Password (optional)
        <input type="text" autocomplete="off" value=${password} onInput=${(event) => setPassword(event.target.value)} />
      </label>
      ${kind && html`<div class="buttons"><${Act} key=${kind} class="main" run=${make}>Create the ${kind === 'ticket' ? 'ticket' : 'link'}<//></div>`}
    <//><//>
  `
}

function linkRequest({ linkTo, name, version, days, kind, password, upload, maxSize }) {
  // A keyboard may add a space after a word, which nobody would see or pass on.
  const trimmed = password.trim()
  if (password && !trimmed) throw new Error('a password needs more than spaces')
  // The peer would take a bare number as bytes.
  if (upload && /^[\d\s.,]+$/.test(maxSize)) throw new Error(`give the size limit a unit, such as ${maxSize.trim()} GB`)

  const request = { ref: linkTo, name }
  if (version) request.version = version.version
  if (days !== 0) request.expiresMs = nowMs() + days * dayMs
  if (kind === 'web') request.web = true
  if (kind === 'ticket') request.ticket = true
  if (trimmed) request.password = trimmed
  if (upload) Object.assign(request, { upload, maxSize })
  return request
}

/** The button that opens `MakeLink`. It is hidden where no links can be made, as on paired devices. */
export function LinkButton({ linkTo, name, version = undefined, upload = false }) {
  const [isOpen, open] = useState(false)
  const can = useCan()
  if (!can('link')) return undefined
  return html`
    <button onClick=${() => open(true)}><${Icon} name="link" />${upload ? 'Ask for files' : 'Share'}</button>
    ${isOpen && html`<${MakeLink} linkTo=${linkTo} name=${name} version=${version} upload=${upload} onClose=${() => open(false)} />`}
  `
}
