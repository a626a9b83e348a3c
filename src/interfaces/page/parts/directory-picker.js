// Chooses a directory on the peer's machine, by browsing or by typing its path. A browser's own picker shows only the
// browser's machine.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { ask } from '../peer.js'
import { sentence } from '../words.js'
import { Act } from './act.js'
import { Icon } from './icon.js'
import { NameDialog } from './name-dialog.js'

/** @typedef {{ path: string, above: string | null, folders: { name: string, path: string, folder?: string }[] }} Place */

/** @param {string} path */
export const lastName = (path) => path.split(/[/\\]/).findLast(Boolean) ?? path

/**
 * `onChange` gets the directory that is shown, and undefined while a typed path has not been opened.
 * With `needsChoice`, the initial directory (the user directory, `~`) is not reported unless the user navigates to it.
 * @param {{ needsChoice?: boolean, onChange: (path: string | undefined) => void }} props
 */
export function DirectoryPicker({ needsChoice, onChange }) {
  const { place, typed, failure, open, create, onType } = useBrowsing(needsChoice, onChange)
  const [isNaming, setNaming] = useState(false)

  const openParent = () => open(place?.above ?? undefined)
  const createInside = (/** @type {string} */ name) => create(`${place?.path}/${name}`)
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault()
    if (typed !== '') open(typed)
  }

  const row = (/** @type {Place['folders'][number]} */ { name, path, folder }) => html`
    <li key=${path}>
      <button onClick=${() => open(path)}>
        <${Icon} name="folder" />
        <span class="name">${name}</span>
        ${folder && html`<span class="state well">Shared</span>`}
        <${Icon} name="right" size=${16} />
      </button>
    </li>
  `

  return html`
    <div class="picker">
      <form onSubmit=${submit}>
        <button type="button" class="bare" aria-label="Parent directory" disabled=${!place?.above} onClick=${openParent}>
          <${Icon} name="up" />
        </button>
        <input type="text" aria-label="Directory" spellcheck="false" autocapitalize="off" value=${typed} onInput=${onType} />
        ${place && typed !== place.path && html`<button>Go</button>`}
        <button type="button" class="bare" aria-label="New directory" title="New directory" disabled=${!place} onClick=${() => setNaming(true)}>
          <${Icon} name="newFolder" />
        </button>
      </form>
      ${failure && html`<p class="wrong" role="alert">${sentence(failure.message)}</p>`}
      ${failure?.code === 'NOT_FOUND_PATH' && html`<${Act} type="button" run=${() => create(typed)}>Create this directory<//>`}
      <ul class="rows choice" aria-label="Subdirectories">
        ${place?.folders.length === 0 && html`<li><div class="quiet">No subdirectories</div></li>`}
        ${place?.folders.map(row)}
      </ul>
    </div>
    ${isNaming && html`<${NameDialog} title="New directory" action="Create" run=${createInside} onClose=${() => setNaming(false)} />`}
  `
}

/**
 * The picker's state: the directory that is shown (`place`), the text in the field, and why the last path did not open.
 * @param {boolean | undefined} needsChoice
 * @param {(path: string | undefined) => void} onChange
 */
function useBrowsing(needsChoice, onChange) {
  const [place, setPlace] = useState(/** @type {Place | undefined} */ (undefined))
  const [typed, setTyped] = useState('')
  const [failure, setFailure] = useState(/** @type {{ code: string, message: string } | undefined} */ (undefined))

  // Counts the user's actions, so that a late answer does not replace what was typed or opened since.
  const actionCount = useRef(0)

  const show = (/** @type {Place} */ found) => {
    setPlace(found)
    setTyped(found.path)
    setFailure(undefined)
  }

  const create = async (/** @type {string} */ path) => {
    actionCount.current++
    /** @type {Place} */
    const created = await ask('folder/places', { path, create: true })
    show(created)
    onChange(created.path)
  }

  const open = (/** @type {string | undefined} */ path) => {
    actionCount.current++
    const actionNumber = actionCount.current
    const isLate = () => actionNumber !== actionCount.current

    const onFound = (/** @type {Place} */ found) => {
      if (isLate()) {
        // A late answer is used only if no directory is shown yet.
        setPlace((shown) => shown ?? found)
        return
      }

      show(found)
      const isChosen = path !== undefined
      if (isChosen || !needsChoice) onChange(found.path)
    }
    ask('folder/places', { path }, { isLookup: true }).then(onFound, (error) => {
      if (!isLate()) setFailure(error)
    })
  }
  useLayoutEffect(() => open(undefined), [])

  const onType = (/** @type {{ target: HTMLInputElement }} */ { target: { value } }) => {
    actionCount.current++
    setTyped(value)
    setFailure(undefined)
    onChange(value === place?.path ? value : undefined)
  }

  return { place, typed, failure, open, create, onType }
}
