// The list of all folders, including those on other machines, with a button to add one. If the address names a
// folder, that folder is shown instead.

import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useCan, useDevice, useLive } from '../live.js'
import { FolderState } from '../parts/folder-state.js'
import { HiddenFolders } from '../parts/hidden-folders.js'
import { Icon } from '../parts/icon.js'
import { useOtherFolders } from '../parts/other-folders.js'
import { go, to } from '../place.js'
import { capital, copiesText, counted, sizeText } from '../words.js'
import { Folder } from './folder.js'
import { OpenHere, RecoverDialog, ShareDialog } from './folder-chooser.js'
import { Ending } from './folder-more.js'
import { useKindText } from './folder-private.js'

export function Folders({ names, query }) {
  const [name, ...path] = names
  // The key remounts the view for each directory, so that the previous entries do not show while the new ones load.
  if (name !== undefined) return html`<${Folder} key=${names.join('/')} name=${name} path=${path} query=${query} />`
  return html`<${AllFolders} />`
}

function AllFolders() {
  const liveFolders = useLive((live) => live.folders)
  const device = useDevice()
  const can = useCan()
  const elsewhere = useOtherFolders() ?? []
  const kindText = useKindText()
  const [dialog, show] = useState()

  // Leave out a folder that has no directory here if `elsewhere` also lists its name. It is shown in that list, whose
  // entries have IDs to tell folders with the same name apart.
  const openFolders = liveFolders?.filter(({ name, path }) => path || !elsewhere.some((other) => other.name === name))
  if (!openFolders) return html`<p class="quiet" role="status">Loading your folders …</p>`

  const mayAdd = can('folder/share')
  const isEmpty = openFolders.length + elsewhere.length === 0
  const outcomes = { onDone: (name) => go(to('folders', name)), onClose: () => show(undefined) }
  const addButton =
    mayAdd && html`<button class="main" onClick=${() => show('share')}><${Icon} name="plus" />Add a folder</button>`

  const otherRows = elsewhere.map((folder) => {
    const context = { kind: kindText(folder.private), mayAdd, onDone: outcomes.onDone }
    return otherRow(folder, context)
  })
  const openRows = openFolders.map((folder) => html`<${OpenRow} key=${folder.name} folder=${folder} />`)

  return html`
    <header class="title"><h1>Folders</h1>${!isEmpty && addButton}</header>
    ${mayAdd && html`<${HiddenFolders} />`}
    ${isEmpty && emptyState({ device, mayAdd, addButton })}
    ${openRows.length > 0 && html`<ul class="card rows list">${openRows}</ul>`}
    ${otherRows.length > 0 && otherSection(otherRows, device)}
    ${mayAdd && html`<p class="more"><button onClick=${() => show('recover')}>Recover a private folder</button></p>`}
    ${dialog === 'share' && html`<${ShareDialog} ...${outcomes} />`}
    ${dialog === 'recover' && html`<${RecoverDialog} ...${outcomes} />`}
  `
}

const emptyState = ({ device, mayAdd, addButton }) => html`
  <div class="empty">
    <${Icon} name="folder" size=${40} />
    <h2>${mayAdd ? 'No folder yet' : 'No folders'}</h2>
    <p>${emptyText(device)}</p>
    ${addButton}
  </div>
`

const otherSection = (rows, device) => html`
  <h2 class="above">${device ? 'On other machines' : 'On your other machines'}</h2>
  <ul class="card rows list">${rows}</ul>
`

/** The row of a folder that only other machines have open. */
function otherRow({ name, id, private: isPrivate, hasNamesake }, { kind, mayAdd, onDone }) {
  if (hasNamesake && mayAdd) return html`<${Namesake} key=${id} name=${name} id=${id} isPrivate=${isPrivate} />`

  return html`
    <li key=${id ?? name} class="with-action">
      <a href=${to('folders', name)}>
        <${Icon} name="folder" size=${24} />
        <span class="name">${name}${kind && html`<small>${kind}</small>`}</span>
      </a>
      ${mayAdd && html`<${OpenHere} name=${name} id=${id} onDone=${onDone} />`}
    </li>
  `
}

/**
 * A folder with a duplicate name. The private one is usually the original, so only the plain one gets a Remove button.
 */
function Namesake({ name, id, isPrivate }) {
  const can = useCan()
  const [isEnding, setEnding] = useState(false)
  return html`
    <li class="with-action">
      <a href=${to('folders', id)}>
        <${Icon} name="folder" size=${24} />
        <span class="name">${name}<small>${isPrivate ? 'Private' : 'Not private'} · Duplicate name</small></span>
      </a>
      ${isPrivate && html`<${OpenHere} name=${name} id=${id} />`}
      ${can('folder/rm') && !isPrivate && html`<button onClick=${() => setEnding(true)}>Remove …</button>`}
      ${isEnding && html`<${Ending} name=${`${name} (${id})`} id=${id} way="end" onClose=${() => setEnding(false)} />`}
    </li>
  `
}

function emptyText(device) {
  if (device) return 'None of the folders that this device may use is available.'
  return 'Choose a folder to protect. It stays where it is, earlier versions are kept for 30 days, and your other machines can have it too.'
}

function OpenRow({ folder }) {
  const { name, path, files, size, replication, private: isPrivate } = folder
  const device = useDevice()
  const kind = useKindText()(isPrivate)
  const contents = `${counted(files, 'file')}, ${sizeText(size)}`

  const detail = device ? contents : path || 'No directory on this machine'

  return html`
    <li>
      <a href=${to('folders', name)}>
        <${Icon} name="folder" size=${24} />
        <span class="name">${name}<small>${kind && `${kind} · `}${detail}</small></span>
        ${
          !device &&
          html`<span class="quiet wide-only">${contents}</span><span class="quiet wide-only">${capital(copiesText(replication) ?? '')}</span>`
        }
        <${FolderState} folder=${folder} />
      </a>
    </li>
  `
}
