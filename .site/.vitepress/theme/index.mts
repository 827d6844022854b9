// Adds Mermaid's diagrams to the default theme. Mermaid's own bundle is served as it is, and only
// to a page with a diagram.

import mermaidUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'
import { type Theme, useData } from 'vitepress'
import DefaultTheme from 'vitepress/theme'
import { defineComponent, h, onMounted, ref, useId, watch } from 'vue'
import './style.css'

declare const mermaid: {
  initialize(options: object): void
  render(id: string, source: string): Promise<{ svg: string }>
}

let loading: Promise<unknown> | undefined

function loadMermaid(): Promise<unknown> {
  return (loading ??= new Promise((onload, onerror) => {
    document.head.append(
      Object.assign(document.createElement('script'), { src: mermaidUrl, onload, onerror }),
    )
  }))
}

const MermaidDiagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData()
    const id = useId()
    const svg = ref('')
    async function draw(): Promise<void> {
      await loadMermaid()
      const theme = isDark.value ? 'dark' : 'neutral'
      mermaid.initialize({ startOnLoad: false, theme })
      svg.value = (await mermaid.render(`diagram-${id}-${theme}`, props.source)).svg
    }
    onMounted(draw)
    watch(isDark, draw)
    return () => (svg.value ? h('figure', { innerHTML: svg.value }) : h('pre', props.source))
  },
})

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => void app.component('MermaidDiagram', MermaidDiagram),
} satisfies Theme
