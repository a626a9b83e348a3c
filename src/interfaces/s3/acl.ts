// Access is decided by access keys, so every bucket and object has the one ACL that S3 calls private.
import { element } from '../http/xml.ts'
import type { Reply, S3Call } from './call.ts'
import { fields, owner, readDocument, resultDocument } from './documents.ts'
import { notImplemented } from './errors.ts'

const grantee = element('Grantee', owner, {
  'xmlns:xsi': 'http://www.w3.org/2001/XMLSchema-instance',
  'xsi:type': 'CanonicalUser',
})
const grant = element('Grant', [grantee, element('Permission', 'FULL_CONTROL')])

export const privateAcl: Reply = {
  xml: resultDocument('AccessControlPolicy', fields({ Owner: owner, AccessControlList: grant })),
}

/**
 * Accepts a request that sets the ACL with the `x-amz-acl` header and has no body. Nothing needs to change, because the
 * router has already refused every value that is not equivalent to `private`.
 */
export async function acceptPrivateAcl(call: S3Call): Promise<Reply> {
  const document = await readDocument(call.body(), 'AccessControlPolicy')
  if (document || !call.request.headers.has('x-amz-acl'))
    throw notImplemented('an ACL other than the canned one called private')
  return {}
}
