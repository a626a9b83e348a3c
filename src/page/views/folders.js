// Folders: all that are shared, those of other machines too, and the way to share one more. The first name of the address opens one.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { useLive, useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { FolderState } from '../parts/folder-state.js'
import { Icon } from '../parts/icon.js'
import { sayWrong } from '../parts/notice.js'
import { ask } from '../peer.js'
import { go, to } from '../place.js'
import { counted, sizeText } from '../words.js'
import { Folder } from './folder.js'

export function Folders({ names, query }) {
  const [name, ...path] = names
  // Drawn anew for each folder below: what was in the last one must not stand under the name of this one until the answer is here.
  if (name !== undefined) return html`<${Folder} key=${names.join('/')} name=${name} path=${path} query=${query} />`
  return html`<${AllFolders} />`
}

function AllFolders() {
  const open = useLive((live) => live.folders)
  const [known, setKnown] = useState([])
  const [choosing, choose] = useState()
  const now = useNow(5_000)
  useEffect(() => {
    // While the peer is away, the frame says so.
    ask('folder/ls').then(setKnown, () => {})
  }, [open?.length, now])
  if (!open) return html`<p class="quiet" role="status">Looking at your folders …</p>`
  const elsewhere = known.filter(({ name, path }) => path === null && !open.some((one) => one.name === name))
  return html`
    <header class="title">
      <h1>Folders</h1>
      ${open.length > 0 && html`<button class="main" onClick=${() => choose({})}><${Icon} name="plus" />Add a folder</button>`}
    </header>
    ${open.length === 0 && html`<${Empty} onAdd=${() => choose({})} />`}
    ${
      open.length > 0 &&
      html`<ul class="card rows list">
        ${open.map(
          ({ name, path, files, size, machines, state, private: isPrivate }) => html`
            <li key=${name}>
              <a href=${to('folders', name)}>
                <${Icon} name="folder" size=${24} />
                <span class="name">${name}<small>${isPrivate ? 'Private · ' : ''}${path || 'No directory on this machine'}</small></span>
                <span class="quiet wide-only">${counted(files, 'file')}, ${sizeText(size)}</span>
                <span class="quiet wide-only">${counted(machines, 'machine')}</span>
                <${FolderState} state=${state} />
              </a>
            </li>`,
        )}
      </ul>`
    }
    ${
      elsewhere.length > 0 &&
      html`<h2 class="above">On your other machines</h2>
        <ul class="card rows list">
          ${elsewhere.map(
            ({ name }) => html`
              <li key=${name}>
                <div>
                  <${Icon} name="folder" size=${24} />
                  <span class="name">${name}</span>
                  <button onClick=${() => choose({ name })}>Have it here too</button>
                </div>
              </li>`,
          )}
        </ul>`
    }
    ${choosing && html`<${Choose} name=${choosing.name} onClose=${() => choose(undefined)} />`}
  `
}

const Empty = ({ onAdd }) => html`
  <div class="empty">
    <${Icon} name="folder" size=${40} />
    <h2>No folder yet</h2>
    <p>Choose one that matters to you. It stays where it is, every version is kept, and your other machines can have it too.</p>
    <button class="main" onClick=${onAdd}><${Icon} name="plus" />Add a folder</button>
  </div>
`

/** Finds a folder on the disk of this machine. With a `name`, that folder of others will be in the one that is chosen. */
function Choose({ name, onClose }) {
  const [place, set] = useState()
  const look = (path) => ask('folder/places', path === undefined ? {} : { path }).then(set, sayWrong)
  useEffect(() => void look(), [])
  if (!place) return undefined
  const { path, above, folders } = place
  const own = path.split(/[/\\]/).at(-1)
  const into = name && `${path}/${name.split('/').at(-1)}`
  const share = async () => {
    const shared = name ? await ask('folder/open', { name, path: into }) : await ask('folder/share', { path })
    onClose()
    go(to('folders', shared.name))
  }
  return html`
    <${Dialog} title=${name ? `Where shall ${name} be?` : 'Which folder?'} onClose=${onClose}>
      <p class="path">
        ${above && html`<button class="bare" aria-label="The folder above" onClick=${() => look(above)}><${Icon} name="up" /></button>`}
        <span>${path}</span>
      </p>
      <ul class="rows choice" aria-label="Folders in it">
        ${folders.length === 0 && html`<li><div class="quiet">No folders in it</div></li>`}
        ${folders.map(
          (one) => html`
            <li key=${one.path}>
              <button onClick=${() => look(one.path)}>
                <${Icon} name="folder" />
                <span class="name">${one.name}</span>
                ${one.folder && html`<span class="state well">Shared</span>`}
                <${Icon} name="right" size=${16} />
              </button>
            </li>`,
        )}
      </ul>
      <${Act} class="main" run=${share}>${name ? `Put it into ${own}` : `Add ${own}`}<//>
    <//>
  `
}
