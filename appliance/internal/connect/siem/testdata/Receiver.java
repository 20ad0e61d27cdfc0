import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.*;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.handler.codec.string.StringDecoder;
import io.netty.handler.ssl.*;
import java.io.File;
import java.net.InetSocketAddress;

/** Receives syslog over TLS with Netty's defaults, and counts the frames of each connection. Its argument is the folder of its key. */
public class Receiver extends SimpleChannelInboundHandler<String> {
  private final StringBuilder stream = new StringBuilder();

  protected void channelRead0(ChannelHandlerContext context, String part) {
    stream.append(part);
  }

  public void channelInactive(ChannelHandlerContext context) {
    int frames = 0;
    for (int at = 0; at < stream.length(); frames++) {
      int space = stream.indexOf(" ", at);
      at = space + 1 + Integer.parseInt(stream.substring(at, space));
    }
    System.out.println("got " + frames + " messages");
  }

  public static void main(String[] arguments) throws Exception {
    SslContext tls = SslContextBuilder.forServer(new File(arguments[0], "cert.pem"), new File(arguments[0], "key.pem"))
        .protocols("TLSv1.2", "TLSv1.3").build();
    ServerBootstrap server = new ServerBootstrap().group(new NioEventLoopGroup(1)).channel(NioServerSocketChannel.class);
    server.childHandler(new ChannelInitializer<Channel>() {
      protected void initChannel(Channel channel) {
        channel.pipeline().addLast(tls.newHandler(channel.alloc()), new StringDecoder(), new Receiver());
      }
    });
    InetSocketAddress bound = (InetSocketAddress) server.bind("127.0.0.1", 0).sync().channel().localAddress();
    System.out.println("port " + bound.getPort());
  }
}
