FROM node:24-trixie-slim
ENV NODE_ENV=production HOST=0.0.0.0
WORKDIR /app
COPY . .
RUN npm install --omit=dev --no-audit --no-fund
CMD ["node", "server.ts"]
