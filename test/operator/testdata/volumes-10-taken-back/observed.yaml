story: a claim asks for less again when a size that its driver refused is taken back
spec: { storage: { size: 20Gi } }
everyClaim: { request: 8Gi, capacity: 8Gi }
claim: { 0: { request: 1000Gi, isEnlarged: true, resizeError: too large } }
