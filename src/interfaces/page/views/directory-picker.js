// Chooses the directory of a folder into which files are moved, and creates one if necessary.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useListing } from '../listing.js'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { NameDialog } from '../parts/name-dialog.js'
import { ask } from '../peer.js'
import { sentence } from '../words.js'

/** @typedef {{ name: string, path: string[] }} Place */
/** @typedef {{ folders?: import('../../../api/folders.ts').FolderInfo[] }} Live */

/** @param {Place & { title: string, moved: string[], onPick: (path: string[]) => Promise<void>, onClose: () => void }} props */
export function DirectoryPicker({ name, path: start, title, moved, onPick, onClose }) {
  const [path, setPath] = useState(start)
  const [isNaming, setNaming] = useState(false)
  const isStart = path.join('/') === start.join('/')
  const enter = (/** @type {string} */ child) => setPath([...path, child])

  return html`
    <${Dialog} title=${title} onClose=${onClose}>
      <p class="path file-picker">
        <button aria-label="Parent directory" disabled=${path.length === 0} onClick=${() => setPath(path.slice(0, -1))}>
          <${Icon} name="up" />
        </button>
        <span role="status">${[name, ...path].join(' / ')}</span>
      </p>
      <${Subdirectories} key=${path.join('/')} name=${name} path=${path} hidden=${new Set(isStart ? moved : [])} enter=${enter} />
      <div class="buttons file-picker">
        <button onClick=${() => setNaming(true)}><${Icon} name="newFolder" />New directory</button>
        ${isStart ? html`<button class="main" disabled>Move here</button>` : html`<${Act} class="main" run=${() => onPick(path)}>Move here<//>`}
      </div>
    <//>
    ${isNaming && html`<${NewDirectory} name=${name} path=${path} onCreated=${enter} onClose=${() => setNaming(false)} />`}
  `
}

/** @param {Place & { hidden: Set<string>, enter: (name: string) => void }} props */
function Subdirectories({ name, path, hidden, enter }) {
  const mark = useLive((/** @type {Live} */ live) => live.folders?.find((folder) => folder.name === name)?.cid)
  const { listing, failure, pager } = useListing({ name, path, order: { sort: 'name', descending: false }, mark })

  const { entries = [], total = 0 } = listing ?? {}
  const directories = entries.filter((entry) => entry.type === 'folder' && !hidden.has(entry.name))
  // Directories are sorted before files, so more of them can follow only if the last loaded entry is one.
  const hasMore = entries.length < total && entries.at(-1)?.type === 'folder'

  const emptyNote = listing ? 'No directories here' : 'Loading …'
  const note = failure ? sentence(failure.message) : emptyNote

  return html`
    <ul class="rows choice" aria-label="Directories">
      ${directories.length === 0 && html`<li><div class="quiet">${note}</div></li>`}
      ${directories.map(
        (entry) => html`
          <li key=${entry.name}>
            <button onClick=${() => enter(entry.name)}>
              <${Icon} name="folder" /><span class="name">${entry.name}</span><${Icon} name="right" size=${16} />
            </button>
          </li>`,
      )}
      ${hasMore && html`<li><button onClick=${() => pager.more()}>Show more</button></li>`}
    </ul>
  `
}

/** @param {Place & { onCreated: (name: string) => unknown, onClose: () => void }} props */
export function NewDirectory({ name, path, onCreated, onClose }) {
  const create = async (/** @type {string} */ child) => {
    await ask('folder/mkdir', { name, file: [...path, child].join('/') })
    await onCreated(child)
  }
  return html`<${NameDialog} title="New directory" action="Create" run=${create} onClose=${onClose} />`
}
