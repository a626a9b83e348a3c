// `potluck folder put`, `delete`, `undelete`, `mv`, `mkdir` and `settle`: change a folder through the running peer, as
// from a script or over SSH. If the folder has a local directory, ordinary file tools have the same effect.
import { basename } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { FileFailure } from '../../api/folder-files.ts'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError, type NodeErrorCode } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { sourceAt } from '../source.ts'
import { uploadFile } from '../upload.ts'

const outcomes = {
  added: 'added',
  renamed: 'added under a new name',
  replaced: 'replaced',
  skipped: 'already there',
} as const

const restoreHint = `run this again, or use '${commands.folderRestore()}'`

const keepChoices = ['copy', 'file', 'both'] as const

export const registerFolderFiles: Register = (folder) => {
  define(folder, {
    name: 'put',
    args: '<name> <source> [file]',
    summary:
      "write a file ('-' for stdin) into a folder, which need not be open here; a replaced file is kept as a version",
    flags: [
      ['--wait <n>', 'return when the folder has this many proven copies'],
      ['--resume', 'continue an interrupted upload and skip existing content; if the name is taken, keep both files'],
      ['--replace', 'with --resume: replace a file of the same name'],
    ],
    examples: ['potluck folder put photos beach.jpg --wait 2', 'date | potluck folder put notes - log/last-run.txt'],
    action: onPeer(async ({ peer, output, signal }, [name = '', source = '', file = basename(source)], flags) => {
      if (file === '-')
        throw new NodeError(
          'REQUEST_INVALID',
          'a file read from stdin needs a name: add its path in the folder as the last argument',
        )

      const wait = flags.wait === undefined ? undefined : Number(flags.wait)
      if (wait !== undefined && !/^[1-9]\d*$/.test(String(flags.wait)))
        throw new NodeError('REQUEST_INVALID', `--wait must be a whole number, 1 or more, and not '${flags.wait}'`)

      if (flags.resume) {
        if (wait !== undefined) throw new NodeError('REQUEST_INVALID', '--wait cannot be used with --resume')

        const options = { replace: Boolean(flags.replace), signal, onProgress: output.progress }
        const put = await uploadFile(peer.folders, { name, file, source }, options)
        const text = `${oneLine(`${name}/${put.file}`)}  ${formatSize(put.size)}  ${outcomes[put.outcome]}`
        return await output.result(put, `${text}, ${formatSize(put.sent)} sent`)
      }

      const content = await sourceAt(source)
      const put = await peer.folders.put(name, file, content, { wait, signal, onProgress: output.progress })
      const copies = put.copies === undefined ? '' : `  ${counted(put.copies, 'copy', 'copies')}`
      await output.result(put, `${put.name}/${put.file}  ${formatSize(put.size)}${copies}`)
    }),
  })

  registerPaths(folder)

  define(folder, {
    name: 'settle',
    args: '<name> <copy>',
    summary: "resolve a conflict listed by 'folder status'; the discarded file is kept as a version",
    flags: [
      [
        '--keep <which>',
        'copy: the conflict copy replaces the file; file: discard the conflict copy; both: keep both (default)',
      ],
    ],
    examples: ["potluck folder settle notes 'todo (conflict of ben, 2026-12-24 18.05.11).txt' --keep copy"],
    action: onPeer(async ({ peer, output, signal }, [name = '', copy = ''], flags) => {
      const keep = keepChoices.find((choice) => choice === (flags.keep ?? 'both'))
      if (!keep)
        throw new NodeError('REQUEST_INVALID', `--keep must be one of ${keepChoices.join(', ')}, not '${flags.keep}'`)

      const settled = await peer.folders.settle(name, copy, keep, { signal })
      await output.result(settled, `kept as ${settled.file}`)
    }),
  })
}

const registerPaths: Register = (folder) => {
  define(folder, {
    name: 'delete',
    args: '<name> <file...>',
    summary: 'delete files or directories from a folder on all machines; they can be restored',
    examples: ['potluck folder delete photos 2026/blurred.jpg'],
    action: onPeer(async ({ peer, output, signal }, [name = '', ...files]) => {
      if (files.length > 1) {
        const batch = await peer.folders.deleteMany(name, files, { signal })
        return await report(output, name, batch, 'deleted')
      }

      const deleted = await peer.folders.delete(name, files[0]!, { signal })
      await output.result(deleted, `${deleted.file}  ${counted(deleted.files, 'file')} deleted`)
    }),
  })

  define(folder, {
    name: 'undelete',
    args: '<name> <file...>',
    summary: 'undo the last deletion of files or directories; nothing is overwritten',
    examples: ['potluck folder undelete photos 2026/blurred.jpg'],
    action: onPeer(async ({ peer, output, signal }, [name = '', ...files]) => {
      const { done, failed, remaining } = await peer.folders.undelete(name, files, { signal })
      for (const file of done) {
        const remainingCount = remaining.find((entry) => entry.file === file)?.files ?? 0
        const note =
          remainingCount > 0 ? `; ${counted(remainingCount, 'file')} deleted earlier not restored: ${restoreHint}` : ''
        await output.result({ name, file, remaining: remainingCount }, `${oneLine(file)}  restored${note}`)
      }

      reportFailures(output, failed)
    }),
  })

  define(folder, {
    name: 'mv',
    args: '<name> <path...>',
    summary: 'rename or move a file or directory in a folder (FROM TO), on all machines; nothing is overwritten',
    flags: [['--into <directory>', "move all the paths into this directory ('.' is the top of the folder)"]],
    examples: [
      'potluck folder mv photos inbox/beach.jpg 2026/beach.jpg',
      'potluck folder mv photos 2024 2025 --into archive',
    ],
    action: onPeer(async ({ peer, output, signal }, [name = '', ...paths], { into }) => {
      if (into !== undefined) {
        const batch = await peer.folders.moveMany(name, paths, String(into), { signal })
        return await report(output, name, batch, 'moved')
      }

      if (paths.length !== 2) throw new NodeError('REQUEST_INVALID', 'give the old and the new path, or use --into')
      const moved = await peer.folders.move(name, paths[0]!, paths[1]!, { signal })
      await output.result(moved, `${oneLine(moved.to)}  ${counted(moved.files, 'file')} moved`)
    }),
  })

  define(folder, {
    name: 'mkdir',
    args: '<name> <directory>',
    summary: 'create an empty directory in a folder',
    examples: ['potluck folder mkdir photos 2027'],
    action: onPeer(async ({ peer, output, signal }, [name = '', directory = '']) => {
      const made = await peer.folders.makeDirectory(name, directory, { signal })
      await output.result(made, `${oneLine(made.file)}  created`)
    }),
  })
}

/** Prints a line for each path of a batch, and then reports the failures. */
async function report(
  output: Output,
  name: string,
  { done, failed }: { done: string[]; failed: FileFailure[] },
  verb: string,
): Promise<void> {
  for (const file of done) await output.result({ name, file }, `${oneLine(file)}  ${verb}`)
  reportFailures(output, failed)
}

/** Prints all failures but the last. That one is thrown, so that the command fails. */
function reportFailures(output: Output, failed: FileFailure[]): void {
  for (const { message, code } of failed.slice(0, -1)) output.fail(message, code)
  const last = failed.at(-1)
  if (last) throw new NodeError(last.code as NodeErrorCode, last.message)
}
