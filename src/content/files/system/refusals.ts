// Modes and times are set only where the file system allows it. A refusal must not fail the write of the file.
import { codeOf } from '../../../base/errors.ts'

const refusals = new Set(['EPERM', 'EACCES', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EINVAL', 'EOVERFLOW', 'ERANGE'])

/** True if `chmod` or `utimes` failed because the disk, or this user, cannot set that attribute. */
export function isAttributeRefusal(error: unknown): boolean {
  return refusals.has(codeOf(error) ?? '')
}
