import { validateUIMessages } from "ai";
import { serveChat } from "flowfabric/chat";
import { notFound } from "next/navigation";
import { ReplyInChat } from "@/contracts";
import { loadChat, saveChat } from "@/db/chats";
import { app } from "@/flowfabric";

async function handle(request: Request, { params }: RouteContext<"/api/chat/[id]">): Promise<Response> {
  // In your app, check here that the order belongs to the user.
  const { order } = (await loadChat((await params).id)) ?? notFound();
  return serveChat(request, app.remote(ReplyInChat), {
    id: String(order.id),
    answerAs: "customer",
    async input(body) {
      const messages = await validateUIMessages({ messages: body.messages });
      await saveChat(order.id, messages);
      return { orderId: order.id, messages };
    },
  });
}

export { handle as GET, handle as POST, handle as DELETE };
