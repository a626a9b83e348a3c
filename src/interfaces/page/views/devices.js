// The paired phones and the access keys of other programs, with the ways to add and to revoke them.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { useCan, useLive, useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { say } from '../parts/notice.js'
import { useUnconfirmedWarning } from '../parts/unconfirmed.js'
import { ask, askList } from '../peer.js'
import { dateText, sentence } from '../words.js'
import { CreateKey, PairDevice, scopeText } from './key-dialogs.js'

/** @typedef {import('./key-dialogs.js').Key} Key */

export function Devices() {
  const [{ keys, failure }, setLoaded] = useState(/** @type {{ keys?: Key[], failure?: Error }} */ ({}))
  // The open dialog. A key stands for the dialog that revokes it.
  const [dialog, setDialog] = useState(/** @type {'pair' | 'key' | Key | undefined} */ (undefined))

  // No event reports a new key, so poll. Poll faster while the user waits for a device to pair.
  const now = useNow(dialog === 'pair' ? 1_000 : 10_000)
  const load = () =>
    askList('key/ls').then(
      (keys) => setLoaded({ keys }),
      (failure) => setLoaded((last) => ({ ...last, failure })),
    )
  useEffect(() => void load(), [now, dialog])

  const close = () => setDialog(undefined)
  const hasFolders = useCan()('folder/ls')
  const devices = keys?.filter(({ device }) => device) ?? []

  const pairButton = html`<button class="main" onClick=${() => setDialog('pair')}><${Icon} name="plus" />Pair a phone</button>`
  const keyButton = html`<button onClick=${() => setDialog('key')}><${Icon} name="key" />Create a key</button>`

  const phones = html`
    ${devices.length === 0 ? html`<${NoDevices} />` : html`<${Keys} keys=${devices} label="Paired devices" onRevoke=${setDialog} />`}
    <header class="title subtitle">
      <div>
        <h2>Access keys</h2>
        <p class="quiet">For programs that use S3, WebDAV or the IPFS APIs.</p>
      </div>
      ${keyButton}
    </header>
  `

  return html`
    <header class="title">
      <h1>${hasFolders ? 'Phones' : 'Access keys'}</h1>
      ${keys && (hasFolders ? pairButton : keyButton)}
    </header>
    ${!keys && html`<p class="quiet" role="status">${failure ? sentence(failure.message) : 'Loading devices …'}</p>`}
    ${keys && (hasFolders ? phones : html`<p class="quiet hint">For programs that use the IPFS APIs.</p>`)}
    ${keys && html`<${Keys} keys=${keys.filter(({ device }) => !device)} label="Access keys" onRevoke=${setDialog} />`}
    ${dialog === 'pair' && html`<${PairDevice} keys=${keys} now=${now} onClose=${close} />`}
    ${dialog === 'key' && html`<${CreateKey} onClose=${close} />`}
    ${typeof dialog === 'object' && html`<${Revoke} accessKey=${dialog} onClose=${close} />`}
  `
}

const NoDevices = () => html`
  <div class="card empty no-devices">
    <${Icon} name="phone" size=${36} />
    <h2>No paired phones</h2>
    <p>A paired phone can browse the folders that you choose and upload photos to them, over your local network. It does not count as a copy.</p>
  </div>
`

/** @param {{ keys: Key[], label: string, onRevoke: (key: Key) => void }} props */
function Keys({ keys, label, onRevoke }) {
  const ownPeerId = useLive((/** @type {{ status?: { peerId: string } }} */ { status }) => status?.peerId)
  /** @type {{ peerId: string, name: string }[] | undefined} */
  const members = useLive((/** @type {{ members?: object[] }} */ live) => live.members)
  if (keys.length === 0) return undefined

  /** @param {Key} key */
  const where = ({ maker }) => {
    if (maker === ownPeerId) return ''

    const member = members?.find(({ peerId }) => peerId === maker)
    return ` on ${member?.name ?? 'another machine'}`
  }

  /** @param {Key} key */
  const row = (key) => html`
    <li key=${key.id}>
      <div>
        <${Icon} name=${key.device ? 'phone' : 'key'} size=${24} />
        <span class="name">
          ${key.name}
          <small>${scopeText(key)}</small>
          ${key.countsAsAdmin && html`<small>Counts as an admin's key: it can bypass governance mode and lift legal holds</small>`}
          ${!key.device && html`<small>${key.id}</small>`}
          <small>${key.device ? 'Paired' : 'Created'} ${dateText(key.made)}${where(key)}</small>
          ${key.problem && html`<small class="wrong">Does not work here: ${key.problem}</small>`}
        </span>
        <button aria-label=${`Revoke ${key.name}`} onClick=${() => onRevoke(key)}>Revoke</button>
      </div>
    </li>
  `

  return html`<ul class="card rows list keys" aria-label=${label}>${keys.map(row)}</ul>`
}

/** @param {{ accessKey: Key, onClose: () => void }} props */
function Revoke({ accessKey: { id, name, device }, onClose }) {
  const warnIfUnconfirmed = useUnconfirmedWarning()
  const revoke = async () => {
    const revoked = await ask('key/rm', { name: id })
    onClose()
    say(`${name} was revoked`)
    warnIfUnconfirmed(revoked)
  }

  const effect = device
    ? 'The phone loses access at once, even in the middle of an upload. What it has uploaded or downloaded stays.'
    : 'Programs that use this key lose access on all machines. What they have stored stays.'
  return html`
    <${Dialog} title=${`Revoke ${name}?`} onClose=${onClose}>
      <p>${effect}</p>
      <div class="buttons"><${Act} class="danger" run=${revoke}>Revoke<//><button onClick=${onClose}>Cancel</button></div>
    <//>
  `
}
