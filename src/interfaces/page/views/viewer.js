// The dialog for one file, with a preview, versions and actions. Buttons, arrow keys and swipes open adjacent files.

import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { addressOf } from '../content.js'
import { useDevice, useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { useNewest } from '../parts/newest.js'
import { say, sayWrong } from '../parts/notice.js'
import { exactName } from '../parts/other-folders.js'
import { isPreviewedAsThumbnail, Preview } from '../parts/preview.js'
import { useSwipe } from '../parts/swipe.js'
import { thumbnailAddress } from '../parts/thumbnail.js'
import { ask } from '../peer.js'
import { placeOf, to } from '../place.js'
import { agoText, momentText, sizeText } from '../words.js'
import { LinkButton } from './links.js'

/**
 * Shows `entry`, one of the `entries` of a directory. `name` is the folder's name, and `path` lists the names that lead
 * to the directory. `children` are the buttons that change the file.
 */
export function Viewer({ name: folderName, path: directory, entries, entry, isReadOnly, onClose, children }) {
  const filePath = [...directory, entry.name].join('/')
  const device = useDevice()
  const mayChange = !isReadOnly && !device?.isReadOnly

  // The earlier version that the user has chosen is stored with its file, so that it does not apply to the next file.
  const [selection, setSelection] = useState()
  const selectVersion = (version) => setSelection({ filePath, version })
  const oldVersion = selection?.filePath === filePath ? selection.version : undefined
  const shownFile = {
    folder: folderName,
    path: filePath,
    name: entry.name,
    cid: entry.cid,
    version: oldVersion?.version,
  }

  const { previous, next, step } = useNeighbours({ folderName, directory, entries, entry })
  const swipe = useSwipe(step)

  return html`
    <${Dialog} title=${entry.name} onClose=${onClose} wide>
      <div class="viewer">
        <div>
          <div class="stage" ...${swipe}><${Preview} file=${shownFile} /></div>
          <div class="stepper">
            <button aria-label="Previous" disabled=${!previous} onClick=${() => step(-1)}><${Icon} name="left" /></button>
            <span class="quiet">${sizeText(oldVersion?.size ?? entry.size)}, ${momentText(oldVersion?.at ?? entry.changedMs)}</span>
            <button aria-label="Next" disabled=${!next} onClick=${() => step(1)}><${Icon} name="right" /></button>
          </div>
        </div>
        <aside key=${filePath}>
          <div class="buttons">
            <a class="button main" href=${addressOf(shownFile, { download: true })} download><${Icon} name="download" />Download</a>
            ${!device && html`<${LinkButton} linkTo=${`${folderName}/${filePath}`} name=${entry.name} version=${oldVersion} />`}
            ${mayChange && !oldVersion && children}
          </div>
          <${Versions} folderName=${folderName} filePath=${filePath} entry=${entry} oldVersion=${oldVersion} selectVersion=${selectVersion} mayRestore=${mayChange} />
        </aside>
      </div>
    <//>
  `
}

/**
 * Returns the `previous` and `next` files, and preloads their previews. `step(-1)` and `step(1)` open those files, as
 * do the arrow keys.
 */
function useNeighbours({ folderName, directory, entries, entry }) {
  const files = entries.filter(({ type }) => type !== 'folder')
  const index = files.findIndex((file) => file.name === entry.name)
  const previous = index < 0 ? undefined : files[index - 1]
  const next = index < 0 ? undefined : files[index + 1]

  const step = (direction) => {
    const target = direction > 0 ? next : previous
    if (!target) return

    const { query } = placeOf(location.hash)
    query.set('file', target.name)
    location.replace(`${to('folders', folderName, ...directory)}?${query}`)
  }

  useArrowKeys(step)
  usePreloading(folderName, directory, [next, previous])
  return { previous, next, step }
}

const directionByKey = { ArrowLeft: -1, ArrowRight: 1 }

function useArrowKeys(step) {
  useLayoutEffect(() => {
    const press = ({ key, target, altKey, ctrlKey, metaKey }) => {
      const direction = directionByKey[key]
      const isKeyUsedElsewhere =
        target.closest('video, audio, input') || document.querySelectorAll('dialog[open]').length > 1
      const hasModifier = altKey || ctrlKey || metaKey
      if (direction && !isKeyUsedElsewhere && !hasModifier) step(direction)
    }

    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  })
}

/** Loads the large thumbnails of these entries into the browser's cache. An entry may be undefined. */
function usePreloading(folderName, directory, entries) {
  const addresses = []
  for (const entry of entries) {
    if (!entry || !isPreviewedAsThumbnail(entry.name)) continue
    const address = thumbnailAddress({ name: folderName, path: directory, entry }, 'large')
    if (address) addresses.push(address)
  }

  useEffect(() => {
    const images = addresses.map((src) => Object.assign(new Image(), { fetchPriority: 'low', src }))
    // Removing `src` cancels the preloads of files that the user has moved past.
    return () => {
      for (const image of images) image.removeAttribute('src')
    }
  }, [addresses.join(' ')])
}

const versionsShown = 100

/** Lists a file's versions. `selectVersion(undefined)` selects the current one. */
function Versions({ folderName, filePath, entry, oldVersion, selectVersion, mayRestore }) {
  const now = useNow()
  const [changes, beginRequest] = useNewest([])
  const [most, setMost] = useState(versionsShown)
  useEffect(() => {
    const answer = ask('folder/versions', { name: folderName, file: filePath, most })
    // Answers can arrive out of order. This setter ignores one that is older than the answer that is shown.
    const setChanges = beginRequest()
    answer.then(setChanges, sayWrong)
  }, [filePath, entry.cid, most])

  const restore = async ({ at, version, otherFile }) => {
    // Without a path, a version goes to its own file, and does not replace this one.
    const request = { name: await exactName(folderName), version, ...(!otherFile && { file: filePath }) }
    const { file } = await ask('folder/restore', request)
    selectVersion(undefined)
    say(`${otherFile ? file : entry.name} was restored to the version of ${momentText(at)}`)
  }

  const { current, own, others } = sortedVersions(changes, entry.cid)
  const row = (listed) => {
    const isNow = listed === current
    const isShown = isNow ? !oldVersion : oldVersion?.version === listed.version
    const action = listed.otherFile ? 'Restore that file' : 'Restore'

    return html`
      <li key=${listed.version}>
        <button class="row" aria-pressed=${isShown} onClick=${() => selectVersion(isNow ? undefined : listed)}>
          <span class="name">
            ${isNow ? 'Now' : agoText(listed.at, now)}<small>${sizeText(listed.size)}, by ${listed.machine}</small>
            ${listed.path !== filePath && html`<small>as <bdi>${listed.path}</bdi></small>`}
          </span>
        </button>
        ${mayRestore && !isNow && isShown && html`<${Act} run=${() => restore(listed)}>${action}<//>`}
      </li>
    `
  }

  return html`
    <h3>Versions</h3>
    <ul class="versions">${own.map(row)}</ul>
    ${others.length > 0 && html`<h3>Other files that had its name</h3><ul class="versions others">${others.map(row)}</ul>`}
    ${changes.length === most && html`<button onClick=${() => setMost(2 * most)}>Show earlier versions</button>`}
  `
}

/** `changes` is sorted newest first. A deletion has no `version`. */
function sortedVersions(changes, currentCid) {
  const versions = changes.filter(({ version, suspect }) => version && !suspect)
  const current = versions.find(({ cid, otherFile }) => cid === currentCid && !otherFile)
  const earlier = versions.filter((listed) => listed !== current && !listed.otherFile)

  // List the current version first, even if a version that lost a conflict is newer.
  const own = current ? [current, ...earlier] : earlier
  return { current, own, others: versions.filter(({ otherFile }) => otherFile) }
}
