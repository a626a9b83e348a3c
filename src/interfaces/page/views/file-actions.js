// Renaming, moving and deleting the entries of a directory, with the dialogs that ask first or report what failed.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { runBatch } from '../batch.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { NameDialog } from '../parts/name-dialog.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { counted, sentence } from '../words.js'
import { DirectoryPicker, NewDirectory } from './directory-picker.js'

/** @typedef {import('../batch.js').BatchResult} BatchResult */
/** @typedef {{ text: string, run: () => Promise<void> }} Remedy */
/** @typedef {ReturnType<typeof useFileActions>} FileActions */

const listedMost = 100

const lastName = (/** @type {string} */ path) => path.slice(path.lastIndexOf('/') + 1)
const describePaths = (/** @type {string[]} */ paths) =>
  paths.length === 1 ? lastName(paths[0] ?? '') : counted(paths.length, 'item')
const wasOrWere = (/** @type {string[]} */ paths) => `${describePaths(paths)} ${paths.length === 1 ? 'was' : 'were'}`

/**
 * The actions take entry names. The caller must render the returned `dialog`. `onDone` is awaited after each change.
 * @param {{ name: string, path: string[], keepMs: number | undefined, onDone: () => Promise<void> }} place
 */
export function useFileActions({ name, path, keepMs, onDone }) {
  const [dialog, show] = useState(/** @type {unknown} */ (undefined))
  const close = () => show(undefined)
  const pathOf = (/** @type {string} */ entry) => [...path, entry].join('/')

  /** @type {(result: BatchResult, verb: string, remedy?: Remedy) => Promise<void>} */
  const report = async (result, verb, remedy) => {
    await onDone()
    if (result.failed.length > 0)
      return show(html`<${Report} ...${result} verb=${verb} remedy=${remedy} onClose=${close} />`)

    close()
    say(`${wasOrWere(result.done)} ${verb}`, { action: remedy })
  }

  /** @type {(names: string[], onRemoved?: () => void) => Promise<void>} */
  const remove = async (names, onRemoved) => {
    const result = await runBatch('folder/delete-many', { name }, names.map(pathOf))
    if (result.failed.length === 0) onRemoved?.()

    const { done, atMs: sinceMs } = result
    const run = async () => report(await runBatch('folder/undelete', { name, sinceMs }, done), 'restored')
    const canUndo = done.length > 0 && keepMs !== 0
    await report(result, 'deleted', canUndo ? { text: 'Undo', run } : undefined)
  }

  /** @type {(paths: string[], target: string[], keepBoth?: boolean) => Promise<void>} */
  const move = async (paths, target, keepBoth) => {
    const result = await runBatch('folder/move-many', { name, to: target.join('/'), keepBoth }, paths)

    const takenPaths = result.failed.filter(({ code }) => code === 'TARGET_EXISTS').map(({ file }) => file)
    const remedy = { text: 'Move and keep both', run: () => move(takenPaths, target, true) }
    const canKeepBoth = takenPaths.length > 0 && !keepBoth
    await report(result, `moved to ${target.at(-1) ?? name}`, canKeepBoth ? remedy : undefined)
  }

  return {
    dialog,
    /** @type {typeof remove} */
    async remove(names, onRemoved) {
      if (keepMs !== 0) return await remove(names, onRemoved)

      show(html`
        <${Dialog} title=${`Delete ${describePaths(names)}?`} onClose=${close}>
          <p>This folder keeps no earlier versions, so this cannot be undone.</p>
          <${Act} class="danger" run=${() => remove(names, onRemoved)}>Delete permanently<//>
        <//>`)
    },

    /** @param {string[]} names */
    move(names) {
      const onPick = (/** @type {string[]} */ target) => move(names.map(pathOf), target)
      const title = `Move ${describePaths(names)}`
      show(html`<${DirectoryPicker} ...${{ name, path, title, onPick }} moved=${names} onClose=${close} />`)
    },

    /** @type {(entry: string, onRenamed?: (name: string) => void) => void} */
    rename(entry, onRenamed) {
      const run = async (/** @type {string} */ typed) => {
        await ask('folder/mv', { name, from: pathOf(entry), to: pathOf(typed) }).catch((error) => {
          throw error.code === 'TARGET_EXISTS' ? new Error(`the name ${typed} is taken; choose another`) : error
        })
        await onDone()
        onRenamed?.(typed)
      }
      show(html`<${NameDialog} title="Rename" action="Rename" initial=${entry} run=${run} onClose=${close} />`)
    },

    create: () => show(html`<${NewDirectory} name=${name} path=${path} onCreated=${onDone} onClose=${close} />`),
  }
}

/** @param {BatchResult & { verb: string, remedy?: Remedy, onClose: () => void }} props */
function Report({ done, failed, verb, remedy, onClose }) {
  const firstMessage = failed[0]?.message
  const commonMessage = failed.every(({ message }) => message === firstMessage) ? firstMessage : undefined

  return html`
    <${Dialog} title=${`${wasOrWere(failed.map(({ file }) => file))} not ${verb}`} onClose=${onClose}>
      ${commonMessage && html`<p class="wrong file-report">${sentence(commonMessage)}</p>`}
      ${
        failed.length > 1 &&
        html`<ul class="findings file-report" tabindex="0" aria-label="What failed">
          ${failed.slice(0, listedMost).map(({ file, message }) => html`<li><bdi>${lastName(file)}</bdi> ${!commonMessage && message}</li>`)}
          ${failed.length > listedMost && html`<li>and ${(failed.length - listedMost).toLocaleString('en')} more</li>`}
        </ul>`
      }
      ${done.length > 0 && html`<p class="file-report">${wasOrWere(done)} ${verb}.</p>`}
      <div class="buttons file-picker">
        <button onClick=${onClose}>OK</button>
        ${remedy && html`<${Act} class="main" run=${remedy.run}>${remedy.text}<//>`}
      </div>
    <//>
  `
}
