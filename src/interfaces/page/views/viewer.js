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
  const shownFile = { folder: folderName, path: filePath, name: entry.name, cid: oldVersion?.cid ?? entry.cid }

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
            ${!device && html`<${LinkButton} linkTo=${`${folderName}/${filePath}`} name=${entry.name} />`}
            ${mayChange && children}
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
  useEffect(() => {
    const answer = ask('folder/versions', { name: folderName, file: filePath, most: versionsShown })
    // Answers can arrive out of order. This setter ignores one that is older than the answer that is shown.
    const setChanges = beginRequest()
    answer.then(setChanges, sayWrong)
  }, [filePath, entry.cid])

  const restore = async ({ at }) => {
    await ask('folder/restore', { name: await exactName(folderName), file: filePath, atMs: new Date(at).getTime() })
    selectVersion(undefined)
    say(`${entry.name} was restored to the version of ${momentText(at)}`)
  }

  const row = (version, index) => {
    const isNow = index === 0
    const isShown = isNow ? !oldVersion : oldVersion === version

    return html`
      <li key=${`${version.at} ${version.cid}`}>
        <button class="row" aria-pressed=${isShown} onClick=${() => selectVersion(isNow ? undefined : version)}>
          <span class="name">
            ${isNow ? 'Now' : agoText(version.at, now)}<small>${sizeText(version.size)}, by ${version.machine}</small>
          </span>
        </button>
        ${mayRestore && !isNow && isShown && html`<${Act} run=${() => restore(version)}>Restore<//>`}
      </li>
    `
  }

  return html`
    <h3>Versions</h3>
    <ul class="versions">${restorableVersions(changes, filePath, entry.cid).map(row)}</ul>
  `
}

/** `changes` is sorted newest first. A change whose `cid` is null is a deletion. */
function restorableVersions(changes, filePath, currentCid) {
  const trusted = changes.filter(({ suspect }) => !suspect)
  const wasPathTakenAt = (time) => {
    const lastChange = trusted.find(({ path, at }) => path === filePath && at <= time)
    return Boolean(lastChange?.cid)
  }

  // Hide a version from before a rename if a different file had the current path at that time: a restore would bring
  // back the wrong file.
  const isRestorable = (version) => version.path === filePath || !wasPathTakenAt(version.at)
  const restorable = trusted.filter((version) => version.cid !== null && isRestorable(version))

  // List the current version first, even if a version that lost a conflict is newer.
  const current = restorable.find(({ cid }) => cid === currentCid)
  if (!current) return restorable
  return [current, ...restorable.filter((version) => version !== current)]
}
