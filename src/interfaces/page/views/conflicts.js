// Files that two machines edited concurrently. A dialog shows both versions side by side and asks which to keep. The
// other stays in the history, if the folder keeps earlier versions.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { sayWrong } from '../parts/notice.js'
import { Preview } from '../parts/preview.js'
import { ask } from '../peer.js'
import { counted, momentText, sizeText } from '../words.js'

const lastName = (path) => path.split('/').at(-1)

export function Conflicts({ folder: { name, conflicts, keepMs }, isReadOnly }) {
  const [path, setPath] = useState()
  const conflict = conflicts.find((candidate) => candidate.path === path)

  const [first] = conflicts
  const which = conflicts.length === 1 ? lastName(first.file) : counted(conflicts.length, 'file')

  return html`
    <p class="banner care">
      <span>${which} ${conflicts.length === 1 ? 'was' : 'were'} changed on two machines at once. Both versions were kept.</span>
      ${!isReadOnly && html`<button onClick=${() => setPath(first.path)}>Compare</button>`}
    </p>
    ${conflict && html`<${Compare} key=${path} name=${name} keepMs=${keepMs} conflict=${conflict} onClose=${() => setPath(undefined)} />`}
  `
}

/** `file` is the path of the current file, and `path` that of the conflict copy, which is in the same directory. */
function Compare({ name, keepMs, conflict: { path, file, machine, at }, onClose }) {
  const entries = useEntries({ name, file, path }, onClose)
  if (!entries) return undefined

  const { current, copy } = entries
  const title = lastName(file)
  const keep = async (which) => {
    await ask('folder/settle', { name, file: path, keep: which })
    onClose()
  }

  const side = (entry, { heading, changed, entryPath, which }) => html`
    <section>
      <h3>${heading}</h3>
      <p class="quiet">${`Changed ${momentText(changed)}`}, ${sizeText(entry.size)}</p>
      <${Preview} file=${{ folder: name, path: entryPath, name: title, cid: entry.cid }} />
      <${Act} class="main" run=${() => keep(which)}>Keep this one<//>
    </section>
  `
  const currentSide = { heading: 'The current file', changed: current?.changedMs, entryPath: file, which: 'file' }
  const copySide = { heading: `The version from ${machine}`, changed: at, entryPath: path, which: 'copy' }

  return html`
    <${Dialog} title=${title} onClose=${onClose} wide>
      <div class="sides">
        ${current && side(current, currentSide)}
        ${copy && side(copy, copySide)}
      </div>
      <p class=${keepMs === 0 ? 'wrong' : 'quiet'}>${fateText(keepMs)} <${Act} class="plain" run=${() => keep('both')}>Keep both, under two names<//></p>
    <//>
  `
}

/** The directory entries of the current file and of its conflict copy; undefined while loading. */
function useEntries({ name, file, path }, onFailure) {
  const [found, setFound] = useState()

  useEffect(() => {
    const parentPath = path.split('/').slice(0, -1).join('/')
    const onListed = (entries) => {
      const current = entries.find((entry) => entry.name === lastName(file))
      const copy = entries.find((entry) => entry.name === lastName(path))
      setFound({ current, copy })
    }

    ask('folder/files', { name, file: parentPath }).then(onListed, (error) => {
      sayWrong(error)
      onFailure()
    })
  }, [path])

  return found
}

/** What becomes of the version that is not kept. */
function fateText(keepMs) {
  if (keepMs === 0) return 'This folder keeps no earlier versions, so the other one is deleted permanently.'
  return 'The other one is kept as an earlier version.'
}
