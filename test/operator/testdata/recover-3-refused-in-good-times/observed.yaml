story: a request is refused for good while a majority answers
edit: { recovery: { requestId: first, acceptDataLoss: true } }
