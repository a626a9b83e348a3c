// Dialogs that get a folder onto this machine: share a directory, open a folder of the cluster, or recover a private
// one from its key. The list of folders and the first-run guide both use them.

import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { DirectoryPicker, lastName } from '../parts/directory-picker.js'
import { Field, Option } from '../parts/fields.js'
import { accessAdvice } from '../parts/hidden-folders.js'
import { ask } from '../peer.js'
import { counted, sentence, sizeText } from '../words.js'
import { useHasStorage, useNames } from './folder-private.js'
import { RecoveryKeyDialog } from './folder-readers.js'
import { LeanOption, Selection } from './folder-selection.js'
import { SpareKeyDialog } from './new-kit.js'

/** @typedef {{ onDone: (name: string) => void, onClose: () => void }} Outcomes */
/** @typedef {Awaited<ReturnType<import('../../../api/operations.ts').PeerFolders['recover']>>} Recovered */

const usePath = () => useState(/** @type {string | undefined} */ (undefined))

/**
 * The directory for a folder: `path` itself if it already has the folder's name, and otherwise a subdirectory of it.
 * @param {string} path
 * @param {string} name
 */
function placeFor(path, name) {
  if (lastName(path) === lastName(name)) return path

  const parent = path.replace(/[/\\]$/, '')
  const separator = path.startsWith('/') ? '/' : '\\'
  return parent + separator + lastName(name)
}

/**
 * A hook that asks for consent before files that are only in cloud storage are downloaded. `attempt(action)` first runs
 * the action without downloads. If that fails with DOWNLOAD_NEEDED, `question` becomes a dialog that offers to retry
 * with downloads. The caller must render `question`.
 * @param {() => void} onClose
 */
function useDownloadConsent(onClose) {
  const [question, setQuestion] = useState(/** @type {import('preact').ComponentChild} */ (undefined))

  /** @param {(download: boolean) => Promise<unknown>} action */
  const attempt = (action) =>
    action(false).catch((error) => {
      if (error.code !== 'DOWNLOAD_NEEDED') throw error
      setQuestion(html`
        <${Dialog} key="download" title="Download from the cloud?" onClose=${onClose}>
          <p class="wraps">${sentence(error.message)}</p>
          <div class="buttons"><button class="main" onClick=${onClose}>Cancel</button><${Act} run=${() => action(true)}>Download<//></div>
        <//>`)
    })

  return { question, attempt }
}

/**
 * Asks for a directory, and shares it. Up to three dialogs follow: a warning if a private folder that this machine
 * cannot read may have the same name, the consent to downloads, and a private folder's kit or key.
 * @param {Outcomes} props
 */
export function ShareDialog({ onDone, onClose }) {
  const [path, setPath] = usePath()
  const [name, setName] = useState('')
  const hasStorage = useHasStorage()
  // Until the user chooses, the folder is private if the cluster has a storage machine.
  const [chosenPrivate, setPrivate] = useState(/** @type {boolean | undefined} */ (undefined))
  const isPrivate = chosenPrivate ?? hasStorage
  const [warning, setWarning] = useState({ name: '', advice: '' })
  const [lean, setLean] = useState(false)
  const [sharedName, setSharedName] = useState('')
  const names = useNames()
  const { question, attempt } = useDownloadConsent(onClose)

  if (sharedName)
    return html`<${SpareKeyDialog} name=${sharedName} names=${names} onClose=${() => onDone(sharedName)} />`
  if (question) return question

  const folderName = name.trim() || lastName(path ?? '')
  const isWarned = warning.advice !== '' && warning.name === folderName

  const share = async () => {
    // Sharing again after the warning means that the user wants a separate folder.
    const hiddenFolders = isWarned ? [] : await ask('folder/hidden', { name: folderName })
    if (hiddenFolders.length > 0) return setWarning({ name: folderName, advice: accessAdvice(hiddenFolders) })

    const request = { path, name: name.trim() || undefined, private: isPrivate, lean, yes: isWarned }
    await attempt(async (download) => {
      const result = await ask('folder/share', { ...request, download })
      if (isPrivate) setSharedName(result.name)
      else onDone(result.name)
    })
  }

  if (isWarned) return namesakeWarning({ ...warning, isPrivate, share, onClose })

  return html`
    <${Dialog} title="Which folder?" onClose=${onClose}>
      <${DirectoryPicker} needsChoice onChange=${setPath} />
      <${Option}
        label="Private"
        hint="Only private folders go to storage machines, such as one at a friend's house. Other machines keep it encrypted, unless you grant them access. A folder can be made private later, but not plain again."
        checked=${isPrivate}
        onChange=${setPrivate}
      />
      <details class="extras">
        <summary>Name and disk space</summary>
        <${Field} label="Name in the cluster" placeholder=${path && lastName(path)} value=${name} onChange=${setName} />
        <${LeanOption} checked=${lean} onChange=${setLean} />
      </details>
      <${Act} class="main" disabled=${!path} run=${share}>${path ? `Add ${lastName(path)}` : 'Choose a directory above'}<//>
    <//>
  `
}

/**
 * @param {{ name: string, advice: string, isPrivate: boolean, share: () => Promise<void>, onClose: () => void }} parts
 */
const namesakeWarning = ({ name, advice, isPrivate, share, onClose }) => html`
  <${Dialog} key="warning" title=${`${name} may exist already`} onClose=${onClose}>
    <p>This machine cannot read all private folders of your cluster, or see their names. ${advice}</p>
    <p>A folder that you add here is a separate one${!isPrivate && ', which every member can read'}.</p>
    <div class="buttons">
      <button class="main" onClick=${onClose}>Cancel</button>
      <${Act} run=${share}>Add a separate folder<//>
    </div>
  <//>
`

/**
 * If `id` is given, it identifies the folder, because a private folder's name may not be unique.
 * @param {Outcomes & { name: string, id?: string }} props
 */
function OpenDialog({ name, id = name, onDone, onClose }) {
  const [parent, setParent] = usePath()
  const [only, setOnly] = useState(/** @type {string[] | undefined} */ (undefined))
  const [lean, setLean] = useState(false)
  const { question, attempt } = useDownloadConsent(onClose)
  if (question) return question

  const path = parent && placeFor(parent, name)
  const open = () =>
    attempt(async (download) => {
      const opened = await ask('folder/open', { name: id, path, only, lean: lean && !only, download })
      onDone(opened.name)
    })

  return html`
    <${Dialog} title=${`Where should ${name} go?`} onClose=${onClose}>
      <${DirectoryPicker} onChange=${setParent} />
      <details class="extras">
        <summary>Use less disk space</summary>
        <${Selection} name=${id} only=${only} onChange=${setOnly} />
        ${!only && html`<${LeanOption} checked=${lean} onChange=${setLean} />`}
      </details>
      <${Destination} path=${path} />
      <${Act} class="main" disabled=${!path || only?.length === 0} run=${open}>Sync it here<//>
    <//>
  `
}

/** @param {{ path: string | undefined }} props */
const Destination = ({ path }) =>
  path &&
  html`<p class="quiet wraps">It will be in <bdi>${path}</bdi>. Files that are there already become part of the folder.</p>`

/** @param {Outcomes} props */
export function RecoverDialog({ onDone, onClose }) {
  const [parent, setParent] = usePath()
  const [key, setKey] = useState('')
  const [from, setFrom] = useState('')
  const [name, setName] = useState('recovered')
  const [result, setResult] = useState(/** @type {Recovered | undefined} */ (undefined))

  if (result)
    return html`<${RecoveryKeyDialog} name=${result.name} onClose=${() => onDone(result.name)}><${RecoveryResult} ...${result} /><//>`

  const path = parent && name.trim() && placeFor(parent, name.trim())
  const recover = async () => {
    const request = { key: key.trim(), path, from: multiaddrOf(from.trim()), name: name.trim() }
    setResult(await ask('folder/recover', request))
  }

  return html`
    <${Dialog} title="Recover a private folder" onClose=${onClose}>
      <${Field} label="Recovery key" placeholder="potluckkey1-…" isLong value=${key} onChange=${setKey} />
      <${Field}
        label="Address of a machine that holds it"
        hint="Its IP address or host name, with the port if that is not 4101. Its page shows the full address under Machines."
        value=${from}
        onChange=${setFrom}
      />
      <${Field} label="Name of the folder" value=${name} onChange=${setName} />
      <${DirectoryPicker} onChange=${setParent} />
      <${Destination} path=${path} />
      <${Act} class="main" disabled=${!path || !key.trim() || !from.trim()} run=${recover}>Recover<//>
      <p class="quiet">This downloads the whole folder. Keep the page open until it is done.</p>
    <//>
  `
}

/**
 * Converts `HOST` or `HOST:PORT` to a multiaddr. Other input is returned unchanged.
 * @param {string} address
 */
function multiaddrOf(address) {
  const hostAndPort = /^([\w.-]+)(?::(\d+))?$/
  const [, host, port = 4101] = hostAndPort.exec(address) ?? []
  if (!host) return address

  const isNumeric = /^[\d.]+$/.test(host)
  return `/${isNumeric ? 'ip4' : 'dns4'}/${host}/tcp/${port}`
}

/** @param {Recovered} result */
export function RecoveryResult({ path, files, size, lostFiles, lostVersions, unwritten, leftOut }) {
  const isIncomplete = lostFiles + lostVersions > 0
  return html`
    <p class=${`banner ${isIncomplete || unwritten ? 'care' : ''}`}>
      Recovered ${counted(files, 'file')} (${sizeText(size)}) into ${path}.
      ${isIncomplete && ` That machine could not supply ${counted(lostFiles, 'file')} and ${counted(lostVersions, 'earlier version')}; another holder may have them.`}
      ${unwritten && ` Some files are not on the disk yet. ${sentence(unwritten)}`}
      ${' '}The folder has a new recovery key.
    </p>
    ${
      leftOut &&
      html`<details><summary>${counted(leftOut.files, 'file')} left out</summary>
      ${leftOut.listed.map((file) => html`<p class="quiet wraps"><bdi>${file.path}</bdi>: ${file.why}</p>`)}
    </details>`
    }
  `
}

/** @param {{ name: string, id?: string, onDone?: (name: string) => void }} props */
export function OpenHere({ name, id, onDone }) {
  const [isShown, setShown] = useState(false)
  const done = (/** @type {string} */ opened) => {
    setShown(false)
    onDone?.(opened)
  }

  return html`
    <button aria-label=${`Sync here: ${name}`} onClick=${() => setShown(true)}>Sync here</button>
    ${isShown && html`<${OpenDialog} name=${name} id=${id} onDone=${done} onClose=${() => setShown(false)} />`}
  `
}
