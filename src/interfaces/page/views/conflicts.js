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

export function Conflicts({ folder: { name, conflicts, keepMs }, isReadOnly }) {
  const [path, setPath] = useState()
  const conflict = conflicts.find((candidate) => candidate.path === path)

  const [first] = conflicts
  const which = conflicts.length === 1 ? first.file.split('/').at(-1) : counted(conflicts.length, 'file')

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
  const [sides, setSides] = useState()
  useEffect(() => {
    const parentPath = path.split('/').slice(0, -1).join('/')
    const find = (entries, path) => entries.find((entry) => entry.name === path.split('/').at(-1))

    ask('folder/files', { name, file: parentPath }).then(
      (entries) => setSides({ current: find(entries, file), copy: find(entries, path) }),
      (error) => {
        sayWrong(error)
        onClose()
      },
    )
  }, [path])
  if (!sides) return undefined

  const keep = (which) => async () => {
    await ask('folder/settle', { name, file: path, keep: which })
    onClose()
  }

  const fate =
    keepMs === 0
      ? 'This folder keeps no earlier versions, so the other one is deleted permanently.'
      : 'The other one is kept as an earlier version.'
  const title = file.split('/').at(-1)

  const { current, copy } = sides
  const side = (entry, heading, about, which) =>
    entry &&
    html`
      <section>
        <h3>${heading}</h3>
        <p class="quiet">${about}, ${sizeText(entry.size)}</p>
        <${Preview} file=${{ folder: name, path: entry === current ? file : path, name: title, cid: entry.cid }} />
        <${Act} class="main" run=${keep(which)}>Keep this one<//>
      </section>
    `

  return html`
    <${Dialog} title=${title} onClose=${onClose} wide>
      <div class="sides">
        ${side(current, 'The current file', current && `Changed ${momentText(current.changedMs)}`, 'file')}
        ${side(copy, `The version from ${machine}`, `Changed ${momentText(at)}`, 'copy')}
      </div>
      <p class=${keepMs === 0 ? 'wrong' : 'quiet'}>${fate} <${Act} class="plain" run=${keep('both')}>Keep both, under two names<//></p>
    <//>
  `
}
