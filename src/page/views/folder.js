// One folder: its files, putting more into it, what was deleted, and what has two versions. `path` are the names below the folder;
// `?file=` shows a file, `?deleted` what was deleted.

import { html } from 'htm/preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { after, nowMs } from '../clock.js'
import { addressOf, kindOf } from '../content.js'
import { useLive, useNow } from '../live.js'
import { FolderState } from '../parts/folder-state.js'
import { Icon } from '../parts/icon.js'
import { LongList } from '../parts/long-list.js'
import { ask } from '../peer.js'
import { go, to } from '../place.js'
import { chosenFiles, uploadTo } from '../uploads.js'
import { agoText, compareNames, counted, sentence, sizeText } from '../words.js'
import { Conflicts } from './conflicts.js'
import { Deleted } from './deleted.js'
import { Findings, FolderChecks } from './folder-checks.js'
import { FolderMore } from './folder-more.js'
import { LinkButton } from './links.js'
import { Viewer } from './viewer.js'

const readerText = ({ machine, peerId, access }) => `${machine ?? peerId}${access === 'read' ? ' (read-only)' : ''}`

export function Folder({ name, path, query }) {
  const folders = useLive((live) => live.folders)
  const folder = folders?.find((one) => one.name === name)
  const [entries, failure] = useEntries(name, path, folder)
  useEffect(() => scrollTo(0, 0), [])
  if (!folders) return html`<p class="quiet" role="status">Looking at your folders …</p>`
  if (!folder) return html`<${Missing} name=${name} />`
  const here = to('folders', name, ...path)
  const inside = path.length === 0 || !entries ? folder : totalOf(entries)
  const shown = entries?.find((one) => one.name === query.get('file'))
  return html`
    <div class="folder">
      <${Trail} name=${name} path=${path} />
      <header class="title">
        <h1>${path.at(-1) ?? name}</h1>
        <div class="buttons">
          ${entries?.length > 0 && html`<${LinkButton} linkTo=${[name, ...path].join('/')} name=${path.at(-1) ?? name} />`}
          <${AddFiles} add=${(files) => uploadTo([name, ...path], files)} />
          ${path.length === 0 && html`<${FolderMore} folder=${folder} />`}
        </div>
      </header>
      <p class="facts">
        <${FolderState} state=${folder.state} />
        <span class="quiet">${counted(inside.files, 'file')}, ${sizeText(inside.size)}${folder.machines > 0 && `, on ${counted(folder.machines, 'machine')}`}</span>
        ${folder.readers && html`<span class="quiet">Private, read by ${folder.readers.map(readerText).join(', ')}</span>`}
        <span class="quiet">Versions kept for ${(folder.keepLimit ?? folder).keep}</span>
        ${inside.files > 0 && html`<${DownloadAll} name=${name} path=${path} />`}
        <a href=${query.has('deleted') ? here : `${here}?deleted`}>${query.has('deleted') ? 'Back to the files' : 'Deleted files'}</a>
      </p>
      ${folder.why && html`<p class="banner care">${sentence(folder.why)}</p>`}
      ${folder.problems?.length > 0 && html`<${Problems} problems=${folder.problems} />`}
      ${folder.only && html`<p class="quiet">This machine keeps only ${counted(folder.only.length, 'path')}: ${folder.only.slice(0, 5).join(', ')}${folder.only.length > 5 && ' …'}</p>`}
      ${path.length === 0 && folder.path !== '' && !folder.paused && html`<${FolderChecks} folder=${folder} />`}
      ${folder.conflicts.length > 0 && html`<${Conflicts} folder=${folder} />`}
      ${failure && html`<p class="banner care">${sentence(failure.message)}</p>`}
      ${
        query.has('deleted')
          ? html`<${Deleted} name=${name} path=${path} />`
          : entries
            ? html`<${Files} entries=${entries} here=${here} name=${name} path=${path} />`
            : !failure && html`<p class="quiet" role="status">Looking what is in it …</p>`
      }
      ${shown && html`<${Viewer} key=${shown.name} name=${name} path=${path} entries=${entries} entry=${shown} onClose=${() => go(here)} />`}
    </div>
  `
}

/** All that is in this place, as one archive. */
function DownloadAll({ name, path }) {
  const address = addressOf({ folder: name, path: path.join('/') }, { format: 'zip' })
  return html`<a href=${address} download>Download all</a>`
}

/** What lies in the folder on this machine and the others cannot have. */
const Problems = ({ problems }) => html`
  <details class="banner care">
    <summary>${counted(problems.length, 'file')} here cannot be shared with your other machines</summary>
    <${Findings} findings=${problems} />
  </details>
`

/** What is in it now, asked again when the folder has changed; a large one that changes all the time is not asked for all the time. */
function useEntries(name, path, folder) {
  const [state, set] = useState([])
  // All that changes with what is in it; the last changes with their times stand for the rest.
  const mark =
    folder &&
    `${folder.cid} ${folder.files} ${folder.size} ${folder.changes[0]?.at} ${folder.changes[0]?.path} ${folder.conflicts.length}`
  const place = path.join('/')
  const asked = useRef({})
  asked.current.mark = mark
  useEffect(() => {
    const left = new AbortController()
    const own = asked.current
    own.look = async () => {
      const [startMs, before] = [nowMs(), own.mark]
      own.isBusy = true
      const found = await ask('folder/files', { name, file: place }, left).then(
        (entries) => [sorted(entries)],
        (error) => [undefined, error],
      )
      if (left.signal.aborted) return
      set(found)
      after(9 * (nowMs() - startMs), () => {
        if (left.signal.aborted) return
        own.isBusy = false
        if (own.mark !== before) own.look()
      })
    }
    if (folder) own.look()
    return () => left.abort()
  }, [name, place, !folder])
  useEffect(() => {
    if (folder && !asked.current.isBusy) asked.current.look()
  }, [mark])
  return state
}

/** Comparing as people do takes long: of so many, the page would stand still. They stay in the order of the peer, which is that of letters. */
const comparedMost = 20_000

const sorted = (entries) =>
  entries.sort(
    (a, b) =>
      (b.type === 'folder') - (a.type === 'folder') ||
      (entries.length > comparedMost ? 0 : compareNames(a.name, b.name)),
  )

const totalOf = (entries) => ({
  files: entries.reduce((sum, { files }) => sum + files, 0),
  size: entries.reduce((sum, { size }) => sum + size, 0),
})

const Trail = ({ name, path }) => html`
  <nav class="trail" aria-label="Where you are">
    <a href=${to('folders')}>Folders</a>
    ${[name, ...path]
      .slice(0, -1)
      .map(
        (one, at) =>
          html`<${Icon} name="right" size=${14} /><a href=${to('folders', name, ...path.slice(0, at))}>${one}</a>`,
      )}
  </nav>
`

const Missing = ({ name }) => html`
  <div class="empty">
    <${Icon} name="folder" size=${40} />
    <h1>${name} is not open here</h1>
    <p>It may have been closed on this machine, or have another name.</p>
    <a class="button" href=${to('folders')}>All folders</a>
  </div>
`

/** One button for files and one for whole folders: a browser asks for the one or the other. */
function AddFiles({ add }) {
  const [files, folder] = [useRef(), useRef()]
  const chosen = ({ target }) => {
    add(chosenFiles(target.files))
    target.value = ''
  }
  return html`
    <button class="main" onClick=${() => files.current.click()}><${Icon} name="plus" />Add files</button>
      <button class="wide-only" onClick=${() => folder.current.click()}>Add a folder</button>
      <input ref=${files} type="file" multiple hidden onChange=${chosen} />
      <input ref=${folder} type="file" webkitdirectory hidden onChange=${chosen} />
  `
}

const rowHeight = 60

function Files({ entries, here, name, path }) {
  const now = useNow()
  if (entries.length === 0)
    return html`<div class="empty drop"><${Icon} name="up" size=${36} /><h2>Nothing in it yet</h2><p>Drop files or folders here, or add them with the button.</p></div>`
  const row = (entry) => {
    const isFolder = entry.type === 'folder'
    const href = isFolder
      ? to('folders', name, ...path, entry.name)
      : `${here}?${new URLSearchParams({ file: entry.name })}`
    return html`
      <a href=${href}>
        <${Thumbnail} entry=${entry} file=${{ folder: name, path: [...path, entry.name].join('/'), cid: entry.cid }} />
        <span class="name">
          <span class="cut">${entry.name}</span>
          <small>${isFolder ? `${counted(entry.files, 'file')}, ${sizeText(entry.size)}` : sizeText(entry.size)}</small>
        </span>
        ${entry.conflict && html`<span class="state care">Second version</span>`}
        <span class="quiet wide-only">${agoText(entry.changedMs, now)}</span>
      </a>
    `
  }
  return html`<div class="card list"><${LongList} items=${entries} row=${row} keyOf=${(one) => one.name} height=${rowHeight} label="Files" /></div>`
}

/** Of a picture that is too large the browser would load all to show a little. */
const thumbnailMost = 12_000_000

function Thumbnail({ entry, file }) {
  const kind = entry.type === 'folder' ? 'folder' : kindOf(entry.name)
  const [isBroken, setBroken] = useState(false)
  const src = kind === 'image' && entry.size <= thumbnailMost && !isBroken && addressOf(file)
  if (!src) return html`<span class=${`thumbnail ${kind}`}><${Icon} name=${kind} size=${22} /></span>`
  return html`<img class="thumbnail" src=${src} alt="" loading="lazy" decoding="async" onError=${() => setBroken(true)} />`
}
