// Chooses a directory on the peer's machine, by browsing or by typing its path. A browser's own picker shows only the browser's machine.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { ask } from '../peer.js'
import { sentence } from '../words.js'
import { Icon } from './icon.js'

/** @typedef {{ path: string, above: string | null, folders: { name: string, path: string, folder?: string }[] }} Place */

/** @param {string} path */
export const lastName = (path) => path.split(/[/\\]/).findLast(Boolean) ?? path

/**
 * `onChange` gets the directory that is shown, and undefined while a typed path has not been opened.
 * With `needsChoice`, the initial directory (the user directory, `~`) is not reported unless the user navigates to it.
 * @param {{ needsChoice?: boolean, onChange: (path: string | undefined) => void }} props
 */
export function DirectoryPicker({ needsChoice, onChange }) {
  const [place, setPlace] = useState(/** @type {Place | undefined} */ (undefined))
  const [typed, setTyped] = useState('')
  const [failure, setFailure] = useState('')

  // Counts the user's actions, so that a late answer does not replace what was typed or opened since.
  const actionCount = useRef(0)

  const open = (/** @type {string | undefined} */ path) => {
    actionCount.current++
    const actionNumber = actionCount.current

    ask('folder/places', { path }).then(
      (/** @type {Place} */ found) => {
        // A late answer is used only if no directory is shown yet.
        if (actionNumber !== actionCount.current) return setPlace((shown) => shown ?? found)

        setPlace(found)
        setTyped(found.path)
        setFailure('')
        if (path !== undefined || !needsChoice) onChange(found.path)
      },
      (error) => {
        if (actionNumber === actionCount.current) setFailure(error.message)
      },
    )
  }
  useLayoutEffect(() => open(undefined), [])

  const onType = (/** @type {{ target: HTMLInputElement }} */ { target: { value } }) => {
    actionCount.current++
    setTyped(value)
    onChange(value === place?.path ? value : undefined)
  }

  const submit = (/** @type {Event} */ event) => {
    event.preventDefault()
    if (typed !== '') open(typed)
  }

  return html`
    <div class="picker">
      <form onSubmit=${submit}>
        <button type="button" class="bare" aria-label="Parent directory" disabled=${!place?.above} onClick=${() => open(place?.above ?? undefined)}>
          <${Icon} name="up" />
        </button>
        <input type="text" aria-label="Directory" spellcheck="false" autocapitalize="off" value=${typed} onInput=${onType} />
        ${place && typed !== place.path && html`<button>Go</button>`}
      </form>
      ${failure && html`<p class="wrong" role="alert">${sentence(failure)}</p>`}
      <ul class="rows choice" aria-label="Subdirectories">
        ${place?.folders.length === 0 && html`<li><div class="quiet">No subdirectories</div></li>`}
        ${place?.folders.map(
          ({ name, path, folder }) => html`
            <li key=${path}>
              <button onClick=${() => open(path)}>
                <${Icon} name="folder" />
                <span class="name">${name}</span>
                ${folder && html`<span class="state well">Shared</span>`}
                <${Icon} name="right" size=${16} />
              </button>
            </li>`,
        )}
      </ul>
    </div>
  `
}
