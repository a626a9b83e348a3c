// The dialogs that pair a device and that create an access key. Both ask for a name, the folders, and whether changes
// are allowed.
import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { useCan, useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { sayWrong } from '../parts/notice.js'
import { QrCode } from '../parts/qr.js'
import { ask, askList } from '../peer.js'
import { to } from '../place.js'
import { compareNames, sentence, timeText } from '../words.js'

/**
 * @typedef {{ name: string, folders?: string[] | null, readOnly: boolean, appendOnly?: boolean, admin?: boolean, publish?: boolean }} KeyRequest
 * @typedef {KeyRequest & { id: string, maker: string, made: string, device?: boolean, countsAsAdmin?: boolean, problem?: string }} Key
 * @typedef {KeyRequest & { url: string, otherUrls: string[], expires: string, opens: string, selfSigned: boolean, fingerprint: string }} Pairing
 */

/** @param {KeyRequest} request */
export function scopeText(request) {
  const folders = request.folders?.join(', ') ?? 'everything that is not private'
  if (!request.publish) return `${permissionText(request)} ${folders}`

  return folders ? `Can publish, and read and change ${folders}` : 'Can publish; has no folder'
}

/** @param {KeyRequest} request */
function permissionText({ readOnly, appendOnly, admin }) {
  if (readOnly) return 'Can read'
  if (appendOnly) return 'Can read and add to'
  return admin ? 'Can administer' : 'Can read and change'
}

/**
 * `offersAll` adds two choices: access to everything that is not private, and an append-only key.
 * @param {{ name?: string, offersAll?: boolean, action: string, onSubmit: (request: KeyRequest) => Promise<void>, children?: unknown }} props
 */
function KeyForm({ name: suggested = '', offersAll, action, onSubmit, children }) {
  const hasFolders = useCan()('folder/ls')
  const [listedFolders, setListedFolders] = useState(
    /** @type {{ name: string, id?: string, private?: boolean }[] | undefined} */ (hasFolders ? undefined : []),
  )
  const [failure, setFailure] = useState(/** @type {Error | undefined} */ (undefined))
  const [name, setName] = useState(suggested)
  const [chosen, choose] = useState(/** @type {string[]} */ ([]))
  const [isAll, setAll] = useState(!hasFolders)
  const [readOnly, setReadOnly] = useState(false)
  const [isAppending, setAppending] = useState(false)
  useEffect(() => {
    if (hasFolders) askList('folder/ls').then(setListedFolders, setFailure)
  }, [])

  if (failure) return html`<p class="wrong" role="alert">${sentence(failure.message)}</p>`
  if (!listedFolders) return html`<p class="quiet" role="status">Loading folders …</p>`
  if (listedFolders.length === 0 && !offersAll)
    return html`<p>There is no folder for a phone to use yet. <a href=${to('folders')}>Add a folder</a> first.</p>`

  /** @type {(folder: string, isOn: boolean) => void} */
  const toggle = (folder, isOn) => {
    const others = chosen.filter((other) => other !== folder)
    choose(isOn ? [...others, folder] : others)
  }

  /** @param {{ name: string, id?: string, private?: boolean }} listed */
  const folderChoice = ({ name, id, private: isPrivate }) => {
    const folder = id ?? name
    const set = (/** @type {boolean} */ isOn) => toggle(folder, isOn)
    return html`<${Choice} key=${folder} isOn=${chosen.includes(folder)} set=${set} text=${name} hint=${isPrivate && 'Private'} />`
  }

  const folderChoices = html`
    <fieldset>
      <legend>Folders</legend>
      ${offersAll && html`<${Choice} isOn=${isAll} set=${setAll} text="Everything that is not private" hint="Also later folders, and the IPFS APIs" />`}
      ${!isAll && listedFolders.toSorted((a, b) => compareNames(a.name, b.name)).map(folderChoice)}
    </fieldset>
  `

  const submit = async () => {
    await onSubmit(requestOf({ name, chosen, isAll, readOnly, isAppending }))
  }

  const onNameInput = (/** @type {{ target: HTMLInputElement }} */ { target }) => setName(target.value)

  return html`
    <form class="key-form">
      <label>Name<input type="text" autocomplete="off" value=${name} onInput=${onNameInput} /></label>
      ${hasFolders && folderChoices}
      <${Choice} isOn=${readOnly} set=${setReadOnly} text="Read-only" hint="It cannot upload, rename or delete" />
      ${offersAll && hasFolders && !readOnly && html`<${Choice} isOn=${isAppending} set=${setAppending} text="Append-only" hint="For backups over S3: it cannot replace or delete" />`}
      ${children}
      <div class="buttons"><${Act} class="main" run=${submit}>${action}<//></div>
    </form>
  `
}

/**
 * Throws if the form is incomplete.
 * @param {{ name: string, chosen: string[], isAll: boolean, readOnly: boolean, isAppending: boolean }} form
 */
function requestOf({ name, chosen, isAll, readOnly, isAppending }) {
  if (name.trim() === '') throw new Error('enter a name')
  if (!isAll && chosen.length === 0) throw new Error('choose at least one folder')

  /** @type {KeyRequest} */
  const request = { name: name.trim(), readOnly }
  if (isAppending && !readOnly) request.appendOnly = true
  if (!isAll) request.folders = chosen
  return request
}

/** @param {{ isOn: boolean, set: (isOn: boolean) => void, text: string, hint?: string }} props */
const Choice = ({ isOn, set, text, hint }) => html`
  <label class="key-choice">
    <input type="checkbox" checked=${isOn} onChange=${(/** @type {{ target: HTMLInputElement }} */ { target }) => set(target.checked)} />
    <span class="name">${text}${hint && html`<small>${hint}</small>`}</span>
  </label>
`

/**
 * The pairing dialog. It reports success once a device with the requested name appears among `keys`.
 * @param {{ keys: Key[], now: number, onClose: () => void }} props
 */
export function PairDevice({ keys, now, onClose }) {
  const [{ pairing, request }, set] = useState(
    /** @type {{ pairing?: Pairing, request?: KeyRequest | undefined }} */ ({}),
  )

  /** @param {KeyRequest | undefined} request */
  const create = async (request) => set({ request, pairing: await ask('ui', { pair: true, ...request }) })

  // The code ends with the dialog, however that is closed. Cancelling a used code does nothing.
  useLayoutEffect(() => {
    if (pairing) return () => void ask('ui', { cancel: pairing.url }).catch(sayWrong)
  }, [pairing])

  if (!pairing) {
    return html`
      <${Dialog} title="Pair a phone" onClose=${onClose}>
        <${KeyForm} name=${unusedPhoneName(keys)} action="Show the code" onSubmit=${create}>
          <p class="quiet">This opens a port to your local network, for paired devices only. It closes when none is left.</p>
        <//>
      <//>
    `
  }

  const isUsed = keys.some(({ name, device }) => device && name === pairing.name)
  const isExpired = now >= Date.parse(pairing.expires)
  const codeOrRenewal = isExpired
    ? html`<${Act} class="main" run=${() => create(request)}>Show a new code<//>`
    : html`<${Code} ...${pairing} />`

  return html`
    <${Dialog} title=${`Pair ${pairing.name}`} onClose=${onClose}>
      <div role="status" class="pairing-state">
        ${isUsed && pairedNotice(pairing)}
        ${!isUsed && isExpired && html`<h3>This code has expired</h3><p class="quiet">It was not used.</p>`}
      </div>
      ${isUsed && html`<button class="main" onClick=${onClose}>Done</button>`}
      ${!isUsed && codeOrRenewal}
    <//>
  `
}

/** @param {Pairing} pairing */
const pairedNotice = (pairing) => html`
  <span class="seal"><${Icon} name="check" size=${26} /></span>
  <h3>${pairing.name} is paired</h3>
  <p class="quiet">${scopeText(pairing)}. Bookmark the page there to come back to it.</p>
`

/** @param {Key[]} keys */
function unusedPhoneName(keys) {
  const taken = new Set(keys.map((key) => key.name))

  let name = 'phone'
  for (let number = 2; taken.has(name); number++) name = `phone-${number}`
  return name
}

/** @type {Record<string, string>} */
const reachNotes = {
  machine: 'Only this machine can open this link: it has no network, or the setting “devices” is a loopback address.',
  everybody: 'This machine has a public address, so the port may be reachable from the internet.',
}

/** @param {Pairing} pairing */
const Code = ({ url, otherUrls, expires, opens, selfSigned, fingerprint }) => html`
  ${reachNotes[opens] && html`<p class="banner care pairing-note">${reachNotes[opens]}</p>`}
  ${selfSigned && certificateNote(fingerprint)}
  <${QrCode} text=${url} label="QR code of the pairing link" />
  <p class="quiet pairing-hint">Scan it with a phone on the same network. It works once, until ${timeText(expires)} or until you close this.</p>
  <${Copy} text=${url} what="Pairing link" />
  ${otherUrls.length > 0 && otherAddresses(otherUrls)}
`

/** @param {string} fingerprint */
const certificateNote = (fingerprint) => html`
  <div class="banner pairing-note">
    <p>
      <strong>The phone will warn that the connection is not private</strong>, because potluck made its own certificate. The
        connection is encrypted. Choose “Advanced” or “Show Details”, and continue.
    </p>
    <details>
      <summary>Check the certificate</summary>
      <p>To be sure that it is this machine, compare the SHA-256 fingerprint that the phone shows:</p>
      <p class="fingerprint">${fingerprint}</p>
    </details>
  </div>
`

/** @param {string[]} urls */
const otherAddresses = (urls) => html`
  <details>
    <summary>Other addresses of this machine</summary>
    ${urls.map((url) => html`<${Copy} key=${url} text=${url} what=${`Link at ${new URL(url).hostname}`} />`)}
  </details>
`

/** @param {{ onClose: () => void }} props */
export function CreateKey({ onClose }) {
  const [createdKey, set] = useState(/** @type {(Key & { secret: string }) | undefined} */ (undefined))
  const { s3, webdav } = useLive((/** @type {{ status?: object }} */ live) => live.status) ?? {}
  const hasFolders = useCan()('folder/ls')
  const create = async (/** @type {KeyRequest} */ request) => set(await ask('key/create', request))

  if (!createdKey)
    return html`
      <${Dialog} title="Create an access key" onClose=${onClose}>
        <${KeyForm} offersAll action="Create the key" onSubmit=${create} />
      <//>
    `

  /** @type {(what: string, text: string | undefined, hint: string | false) => unknown} */
  const copyableValue = (what, text, hint) =>
    text &&
    html`<div><h3>${what}</h3>${hint && html`<small class="quiet">${hint}</small>`}<${Copy} text=${text} what=${what} /></div>`
  // A wildcard address (0.0.0.0 or [::]) cannot be used by a client as it is.
  const hostHint = (address = '') =>
    /\/\/(0\.0\.0\.0|\[::\]):/.test(address) && 'Replace the host with the name or address of this machine'

  return html`
    <${Dialog} title=${createdKey.name} onClose=${onClose}>
      <p class="banner care pairing-note">Copy the secret now. It is not shown again.</p>
      ${copyableValue('ID', createdKey.id, hasFolders && 'S3 access key ID, and WebDAV user name')}
      ${copyableValue('Secret', createdKey.secret, hasFolders ? 'S3 secret key, WebDAV password, and bearer token' : 'Bearer token')}
      ${copyableValue('S3 address', s3, hostHint(s3))}
      ${copyableValue('WebDAV address', webdav, hostHint(webdav))}
      ${hasFolders && !s3 && !webdav && html`<p class="quiet">S3 and WebDAV are off. Give them an address in <a href=${to('settings')}>Settings</a>, and restart potluck.</p>`}
      <button class="main" onClick=${onClose}>Done</button>
    <//>
  `
}
