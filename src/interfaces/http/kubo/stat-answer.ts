// The answer of `files/stat` in Kubo's RPC, which describes a file or directory. It is the same for an entry of the
// file tree and for an /ipfs path.
import { localityOf, type Stat } from '../../../peer/kubo/stat.ts'
import type { Call } from './command.ts'

/** The bits by which Go's file mode tells the type. */
export const goTypeBits = { file: 0, directory: 2 ** 31, symlink: 2 ** 27 }

export async function describeStat(call: Call, found: Stat): Promise<object> {
  const answer = {
    Hash: call.options.cidText(found.cid),
    Size: found.sizeBytes,
    CumulativeSize: found.dagBytes,
    Blocks: found.linkCount,
    Type: found.type === 'directory' ? 'directory' : 'file',
    ...modeOf(found),
    ...timeOf(found),
  }
  if (!call.options.flag('with-local')) return answer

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
