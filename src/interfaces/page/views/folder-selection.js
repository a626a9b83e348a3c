// Which directories of a folder this machine keeps: a tree with checkboxes, and the dialog that changes an open folder's selection.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Dialog } from '../parts/dialog.js'
import { Choice, Option } from '../parts/fields.js'
import { Icon } from '../parts/icon.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { compareNames, counted, sentence, sizeText } from '../words.js'

/** @typedef {import('../../../api/folder-files.ts').FolderEntry} FolderEntry */
/** @typedef {{ name: string, only: string[], onChange: (only: string[]) => void }} Tree */

/** The most directories shown per level, which is also the most paths that the peer accepts in a selection. */
const rowsMax = 1_000

const scopes = [
  { value: 'all', label: 'Everything' },
  { value: 'some', label: 'Only some directories', hint: 'You can still browse and download the rest.' },
]

/** @type {(path: string, directory: string) => boolean} */
const isWithin = (path, directory) => `${path}/`.startsWith(`${directory}/`)

/**
 * `only` is undefined for the whole folder.
 * @param {{ name: string, only: string[] | undefined, onChange: (only: string[] | undefined) => void }} props
 */
export function Selection({ name, only, onChange }) {
  const choose = (/** @type {string} */ scope) => onChange(scope === 'all' ? undefined : [])
  return html`
    <${Choice} legend="Keep on this machine" options=${scopes} value=${only ? 'some' : 'all'} onChange=${choose} />
    ${only && html`<div class="tree"><${Level} name=${name} only=${only} onChange=${onChange} above="" /></div>`}
  `
}

/** @param {Tree & { above: string }} props */
function Level({ above, ...tree }) {
  /** @type {ReturnType<typeof useAnswer<FolderEntry[]>>} */
  const { value: entries, error } = useAnswer('folder/files', { name: tree.name, file: above })
  // Keep the selection of the first render, so that a row does not disappear when it is unchecked.
  const [selected] = useState(tree.only)

  if (error) return html`<p class="wrong" role="alert">${sentence(error.message)}</p>`
  if (!entries) return html`<p class="quiet" role="status">Loading …</p>`

  const directories = entries.filter(({ type }) => type === 'folder').sort((a, b) => compareNames(a.name, b.name))
  const shownDirectories = directories.slice(0, rowsMax)

  // Also list the selected paths that are outside the directories shown. A selection made on the command line can name
  // files, and paths that no longer exist.
  const isBelowShown = (/** @type {string} */ path) => shownDirectories.some(({ name }) => isWithin(path, above + name))
  const otherPaths = selected.filter((path) => path.startsWith(above) && !isBelowShown(path))

  return html`
    <ul>
      ${shownDirectories.map((entry) => html`<${Row} key=${entry.name} ...${tree} path=${above + entry.name} entry=${entry} />`)}
      ${otherPaths.map((path) => html`<${Row} key=${path} ...${tree} path=${path} />`)}
      ${shownDirectories.length + otherPaths.length === 0 && html`<li class="quiet">No subdirectories</li>`}
      ${directories.length > rowsMax && html`<li class="quiet">Only the first ${counted(rowsMax, 'directory', 'directories')} are shown.</li>`}
    </ul>
  `
}

/** @param {Tree & { path: string, entry?: FolderEntry }} props */
function Row({ path, entry, ...tree }) {
  const { only, onChange } = tree
  const isPartial = only.some((selected) => selected.startsWith(`${path}/`))
  const isImplied = only.some((selected) => path.startsWith(`${selected}/`))
  const [isOpen, setOpen] = useState(isPartial)

  const change = (/** @type {boolean} */ isChecked) => {
    const outside = only.filter((selected) => !isWithin(selected, path))
    onChange(isChecked ? [...outside, path] : outside)
  }

  return html`
    <li>
      <div>
        <${Option}
          label=${entry?.name ?? path}
          hint=${entry && `${counted(entry.files, 'file')}, ${sizeText(entry.size)}`}
          checked=${isImplied || only.includes(path)}
          indeterminate=${isPartial}
          disabled=${isImplied}
          onChange=${change}
        />
        ${
          entry &&
          html`<button class="bare" aria-label=${`Subdirectories of ${entry.name}`} aria-expanded=${isOpen} onClick=${() => setOpen(!isOpen)}>
            <${Icon} name=${isOpen ? 'down' : 'right'} size=${16} />
          </button>`
        }
      </div>
      ${isOpen && html`<${Level} ...${tree} above=${`${path}/`} />`}
    </li>
  `
}

/** @param {{ folder: import('../../../api/folders.ts').FolderInfo, onClose: () => void }} props */
export function SelectionDialog({ folder: { name, only: before, lean = false }, onClose }) {
  const [only, setOnly] = useState(before)
  const [isLean, setLean] = useState(lean)

  const save = async () => {
    if (!only && isLean !== lean) await ask('folder/set', { name, lean: isLean })
    await ask('folder/select', { name, only: only ?? ['.'] })

    onClose()
    const kept = only ? counted(only.length, 'path') : 'everything'
    say(`${name}: this machine keeps ${kept}`)
  }

  return html`
    <${Dialog} title="What this machine keeps" onClose=${onClose}>
      <${Selection} name=${name} only=${only} onChange=${setOnly} />
      ${
        only
          ? html`<p class="banner care">
              Everything else is removed from this disk, once the copies on other machines are proven. Nothing is deleted from
              those machines. The files that stay here no longer count as a copy.
            </p>`
          : html`<${LeanOption} checked=${isLean} onChange=${setLean} />`
      }
      <div class="buttons">
        <${Act} class="main" run=${save} disabled=${only?.length === 0}>Save<//>
        <button onClick=${onClose}>Cancel</button>
      </div>
    <//>
  `
}

/** @param {{ checked: boolean, onChange: (checked: boolean) => void }} props */
export const LeanOption = (props) =>
  html`<${Option} label="Lean" hint="Saves disk space by storing no second copy here. This machine then does not count as a copy." ...${props} />`
