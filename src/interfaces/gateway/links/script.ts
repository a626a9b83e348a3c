// The only script on link pages, which the Content-Security-Policy allows by its hash. Every file remains reachable
// without JavaScript.

/**
 * Arrow keys and swipes go to the previous or next picture. A drag along the bottom of a player is not a swipe, so that
 * it can still seek. These steps add no history entry, so the browser's Back button returns to the gallery.
 */
const steps = `const go=rel=>document.querySelector('a[rel='+rel+']')?.click();let x,y
addEventListener('click',e=>{const a=e.target.closest('a.step');if(a&&!e.ctrlKey&&!e.metaKey&&!e.shiftKey&&!e.altKey){e.preventDefault();location.replace(a.href)}})
addEventListener('keydown',e=>{const rel={ArrowLeft:'prev',ArrowRight:'next',Escape:'up'}[e.key];if(rel&&!e.altKey&&!e.ctrlKey&&!e.metaKey&&!e.target.closest('video,audio,input'))go(rel)})
addEventListener('touchstart',e=>{const t=e.touches[0],player=e.target.closest('video,audio');y=t.clientY;x=e.touches.length>1||player&&y>player.getBoundingClientRect().bottom-72?NaN:t.clientX},{passive:true})
if(document.querySelector('.step'))addEventListener('touchmove',e=>{const t=e.touches[0];if(e.cancelable&&visualViewport.scale<1.05&&Math.abs(t.clientX-x)>2*Math.abs(t.clientY-y)&&!e.target.closest('pre'))e.preventDefault()},{passive:false})
addEventListener('touchend',e=>{const t=e.changedTouches[0],d=t.clientX-x;if(visualViewport.scale<1.05&&Math.abs(d)>60&&Math.abs(d)>2*Math.abs(t.clientY-y)&&!e.target.closest('pre'))go(d>0?'prev':'next')},{passive:true})
addEventListener('load',()=>{for(const a of document.querySelectorAll('a[data-preload]'))new Image().src=a.pathname+'?size=large'})`

/** Loads a PDF into its frame only if the browser has a viewer. Other browsers would download it. */
const pdf = `const frame=document.querySelector('iframe[data-pdf]')
if(frame&&navigator.pdfViewerEnabled){frame.src='?raw';frame.hidden=false;frame.nextSibling.remove()}`

/**
 * Loads the thumbnails on the screen or within 100 pixels of it, four at a time. \`loading=lazy\` would fetch several
 * screens ahead.
 */
const gallery = `const groups=[...document.querySelectorAll('.pictures')];let loading=0
const near=(element,margin)=>{const r=element.getBoundingClientRect();return r.bottom>-margin&&r.top<innerHeight+margin}
const load=()=>{for(const margin of[0,100])for(const group of groups)if(near(group,margin))for(const a of group.querySelectorAll('.pending')){
if(loading>=4)return;if(!near(a,margin))continue
const image=new Image();loading++;a.className='loading';image.alt=''
image.onload=image.onerror=e=>{a.className=e.type==='load'?'loaded':'';if(e.type==='load')a.append(image);loading--;load()}
image.src=a.href+'?size=small'}}
for(const type of['scroll','resize'])addEventListener(type,load,{passive:true});load()`

/** Sends the files of an upload link one by one, so that each has its own progress and result. */
const upload = `const form=document.querySelector('form[data-upload]')
form?.addEventListener('submit',async e=>{e.preventDefault();const button=form.querySelector('button'),files=[...form.file.files];button.disabled=true
for(const file of files){const row=document.createElement('li'),say=text=>{row.textContent=file.name+': '+text},x=new XMLHttpRequest();form.nextSibling.prepend(row);say('sending')
x.upload.onprogress=p=>say(Math.floor(100*p.loaded/(p.total||1))+' %')
await new Promise(done=>{x.onloadend=done;x.open('PUT','./'+encodeURIComponent(file.name.toWellFormed?.()??file.name));x.send(file)})
if(x.status===201)say('received');else{row.className='wrong';say('not sent, '+(/^text.plain/.test(x.getResponseHeader('content-type'))?x.responseText:'the connection broke or the file is too large'))}}
form.reset();button.disabled=false})`

export const script = `(()=>{${[steps, pdf, gallery, upload].join('\n')}})()`
