// What the committer of a folder (committer.ts) depends on. Its parts, commit-blocks.ts and register-writer.ts, use the
// same dependencies. Types only.
import type { OrderedViewDeps } from './ordered-view.ts'
import type { StagersDeps } from './stagers.ts'

export interface CommitterDeps extends OrderedViewDeps, Omit<StagersDeps, 'records'> {
  /** Called when manifests are staged, so that `settle` gets scheduled. */
  onStaged: () => void
  isDownloadLimited: () => boolean
}
