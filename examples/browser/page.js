// The three forms of index.html. peer.js has the networking.
import { connect } from './peer.js'

/** @type {Awaited<ReturnType<typeof connect>>} */
let peer

/**
 * Shows the result of a form, or why it failed.
 *
 * @param {string} id
 * @param {(fields: FormData) => Promise<string | Node>} work
 */
function onSubmit(id, work) {
  const form = document.forms.namedItem(id)
  const output = form?.querySelector('output')
  form?.addEventListener('submit', async (event) => {
    event.preventDefault()
    output?.replaceChildren('Working…')
    output?.replaceChildren(await work(new FormData(form)).catch((error) => `Failed: ${error.message}`))
  })
}

onSubmit('connect', async (fields) => {
  peer = await connect(String(fields.get('hub')).trim(), String(fields.get('routing')))
  document.querySelector('fieldset')?.removeAttribute('disabled')
  return 'Connected.'
})

onSubmit('fetch', async (fields) => {
  const cid = String(fields.get('cid')).trim()
  const file = await peer.fetchFile(cid)
  const link = { href: URL.createObjectURL(file), download: cid, textContent: `Save ${file.size} verified bytes` }
  return Object.assign(document.createElement('a'), link)
})

onSubmit('offer', async (fields) => {
  const cid = await peer.offer(/** @type {File} */ (fields.get('file')))
  return `Keep this page open, and run: potluck pin add ${cid}`
})
