// One S3 version of a key: its stored description (formats.ts), its ID and its content.
import type { VersionRecord } from './formats.ts'
import type { FileItem } from './tree.ts'

export interface KeyVersion extends VersionRecord {
  readonly id: string
  readonly content: FileItem
}
