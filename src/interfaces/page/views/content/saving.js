// Writes content to a directory of the peer's machine, and keeps it current if it follows a ticket or an IPNS name.
import { html } from 'htm/preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { Act } from '../../parts/act.js'
import { Dialog } from '../../parts/dialog.js'
import { DirectoryPicker } from '../../parts/directory-picker.js'
import { Field, Option } from '../../parts/fields.js'
import { Icon } from '../../parts/icon.js'
import { say } from '../../parts/notice.js'
import { follow } from '../../peer.js'
import { sizeText } from '../../words.js'

/** @typedef {import('./item.js').Opened} Opened */
/** @typedef {import('../../../../core/progress.ts').Progress} Progress */

/** @param {Opened} opened */
const canFollow = ({ view, entry }) =>
  entry.type === 'directory' && (view.source === 'ticket' || Boolean(view.ipnsPath))

/** @param {{ opened: Opened }} props */
export function SaveButton({ opened }) {
  const [isOpen, setOpen] = useState(false)

  return html`
    <button onClick=${() => setOpen(true)}><${Icon} name="move" />${canFollow(opened) ? 'Save or follow' : 'Save to disk'}</button>
    ${isOpen && html`<${SaveDialog} opened=${opened} onClose=${() => setOpen(false)} />`}
  `
}

/**
 * The arguments of `get`, apart from the output.
 * @param {Opened} opened
 * @param {{ follows: boolean }} options
 */
function requestOf({ request, view, path }, { follows }) {
  const root = (follows ? view.ipnsPath : view.fixedRef) ?? request.ref
  const { password } = request
  return {
    ref: [root, ...path].join('/'),
    password,
    ...(view.source === 'outside' && { public: true }),
    ...(follows && { follow: true }),
  }
}

/** @param {{ opened: Opened, onClose: () => void }} props */
function SaveDialog({ opened, onClose }) {
  const [directory, setDirectory] = useState(/** @type {string | undefined} */ (undefined))
  // A stranger chose the name. With a leading dot it could be a file that programs read as their settings.
  const [name, setName] = useState(opened.name.replace(/^\.|[/\\]/g, '_'))
  const [follows, setFollows] = useState(false)
  const [progress, setProgress] = useState(/** @type {Progress | undefined} */ (undefined))

  const controller = useMemo(() => new AbortController(), [])
  useEffect(() => () => controller.abort(), [])

  const save = async () => {
    if (/^\.{0,2}$|[/\\]/.test(name.trim())) throw new Error('type a name without slashes')

    const args = { ...requestOf(opened, { follows }), output: `${directory}/${name.trim()}`, exclusive: true }
    const options = { signal: controller.signal, onProgress: setProgress }
    /** @type {any} */
    const got = await follow('get', args, options)
      .catch(explainExisting)
      .finally(() => setProgress(undefined))
    const { path, snapshot } = got

    const following = snapshot ? '. The ticket is for fixed content, so it will not change' : ', and kept current'
    say(`Saved as ${path}${follows ? following : ''}`)
    onClose()
  }

  return html`
    <${Dialog} title="Save on the machine that runs potluck" onClose=${onClose}>
      <${DirectoryPicker} onChange=${setDirectory} />
      <${Field} label="Name" hint="Nothing else may have this name there." value=${name} onChange=${setName} />
      ${canFollow(opened) && html`<${Option} label="Follow it" hint="Its owner's later changes are written there too." checked=${follows} onChange=${setFollows} />`}
      ${progress?.unit === 'bytes' && html`<${Amount} progress=${progress} />`}
      <div class="buttons"><${Act} class="main" disabled=${!directory} run=${save}>Save here<//></div>
    <//>
  `
}

/** @param {Error & { code?: string }} error */
function explainExisting(error) {
  if (error.code !== 'TARGET_EXISTS') throw error
  throw new Error('something else has this name there; choose another')
}

/** @param {{ progress: Progress }} props */
const Amount = ({ progress: { done, total } }) => html`
  <progress aria-label="Saved" max=${total} value=${total ? done : undefined}></progress>
  <p class="quiet">${sizeText(done)}${total ? ` of ${sizeText(total)}` : ''}. If you close this, save it again to resume.</p>
`
