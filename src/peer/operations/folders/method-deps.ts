// The dependencies of the folder operations that folders.ts assembles. They have a file of their own so that the
// operations need not import folders.ts.
import type { Mounts } from '../../mounts/mounts.ts'
import type { OnlineDeps } from '../../node/online.ts'
import type { MakePrivateDeps } from './make-private.ts'
import type { FolderReadsDeps } from './reads.ts'
import type { FolderUploadsDeps } from './uploads.ts'

export type FolderMethodDeps = FolderUploadsDeps &
  FolderReadsDeps &
  MakePrivateDeps &
  Pick<OnlineDeps, 'environment' | 'store'> & { mounts: () => Mounts }
