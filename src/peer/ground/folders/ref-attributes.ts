// Finds the modes and times that a folder has recorded for the files below a REF. They are stored in the folder's map
// and not in the blocks, so `get` and tickets look them up here.
import type { Abortable } from '../../../base/abort.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import type { WriteOptions } from '../../../content/files/write/write.ts'
import { ExistenceUnknown } from '../../../content/records/errors.ts'
import { isName } from '../../../content/records/names.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { attributesBelow } from '../../../folders/map/attributes.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { almostCid } from '../reading/refs.ts'

/** For `get`: looks up the permissions and times of files under a REF. Undefined if the REF is not in a folder. */
export async function attributesOfRef(
  folders: AllFolders | undefined,
  reader: BlockReader,
  { ref, path, signal }: Abortable & { ref: string; path: readonly string[] },
): Promise<WriteOptions['attributesAt']> {
  // The REF is a folder's name, which may contain slashes, followed by `path`. Remove `path` to get the name.
  const names = ref.replace(/\/+$/, '').split('/')
  const name = names.slice(0, Math.max(0, names.length - path.length)).join('/')
  if (!isName(name) || almostCid.test(name)) return undefined

  const top = await folders?.top(name, { path, signal }).catch((error: unknown) => {
    // The REF was resolved all the same, so it means a name or a pin.
    if (error instanceof ExistenceUnknown) return undefined
    throw error
  })
  return top && attributesBelow(new Nodes({ reader, writer: discardingWriter }, { signal }), top, path)
}
