// `files/stat` of Kubo's RPC, which describes a file or directory. It takes only /ipfs and /ipns paths, because potluck
// has no mutable file tree.

import { advise } from '../../../base/suggestions.ts'
import { localityOf, type Stat, statAt } from '../../../peer/kubo/stat.ts'
import { invalid } from '../foreign-call.ts'
import type { Call, Command } from './command.ts'
import { insteadOfFiles } from './left-out.ts'

/** The bits by which Go's file mode tells the type. */
export const goTypeBits = { file: 0, directory: 2 ** 31, symlink: 2 ** 27 }

export const statCommand: Command = { args: [1, 1], options: 'format hash size with-local flush|f', one: stat }

async function stat(call: Call): Promise<object> {
  const path = call.args[0]!
  if (!/^\/ip[fn]s\//.test(path)) throw invalid(advise`the path must begin with /ipfs/; ${insteadOfFiles}`)
  const showsLocality = call.options.flag('with-local')

  const found = await statAt(call, path)
  const answer = {
    Hash: call.options.cidText(found.cid),
    Size: found.sizeBytes,
    CumulativeSize: found.dagBytes,
    Blocks: found.linkCount,
    Type: found.type === 'directory' ? 'directory' : 'file',
    ...modeOf(found),
    ...timeOf(found),
  }
  if (!showsLocality) return answer

  const { isComplete, localBytes } = await localityOf(call, found.cid)
  return { ...answer, WithLocality: true, Local: isComplete, SizeLocal: localBytes }
}

function modeOf({ type, mode }: Stat): object {
  const permissions = type === 'symlink' ? 0o777 : mode
  if (!permissions) return {}
  return { Mode: (goTypeBits[type] + permissions).toString(8).padStart(4, '0') }
}

function timeOf({ mtimeMs }: Stat): object {
  if (!mtimeMs) return {}

  const seconds = Math.floor(mtimeMs / 1_000)
  const nanoseconds = Math.floor(mtimeMs - seconds * 1_000) * 1e6
  return nanoseconds === 0 ? { Mtime: seconds } : { Mtime: seconds, MtimeNsecs: nanoseconds }
}
